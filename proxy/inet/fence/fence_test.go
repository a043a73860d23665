package fence

import "testing"

func TestOnlyAClosedFenceRefusesOtherHosts(t *testing.T) {
	t.Cleanup(func() { isClosed.Store(false) })

	err := Check("tcp", "192.0.2.1:1935", nil)
	if err != nil {
		t.Errorf("the open fence returns %v", err)
	}

	Close()

	for address, passes := range map[string]bool{
		"127.0.0.2:1935": true, "[::1]:1935": true, "0.0.0.0:1935": true, ":1935": true,
		"192.0.2.1:1935": false, "[2001:db8::1]:1935": false, "[fe80::1%eth0]:1935": false,
	} {
		err = Check("tcp", address, nil)
		if (err == nil) != passes {
			t.Errorf("Check(%s) = %v; want it to pass: %t", address, err, passes)
		}
	}
}
