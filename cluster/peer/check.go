package peer

import (
	"cmp"

	"srsx/cluster/node"
	"srsx/cluster/transport/keyring"
)

// CheckDir validates the text files that [Open] reads from dir. It changes nothing.
func CheckDir(dir *node.DataDir) error {
	_, ringErr := keyring.Open(dir.Path("keyring"), keyring.Key{})
	_, idErr := readClusterID(dir)
	return cmp.Or(ringErr, idErr, checkCloneMark(dir), dir.CheckRecovery())
}
