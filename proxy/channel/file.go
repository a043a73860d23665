package channel

import (
	"errors"
	"os"

	"srsx/proxy/channel/mediafile"
	"srsx/proxy/media/splice"
)

var errReplaced = errors.New("the file was replaced")

// LoopFile reads an FLV or MP4 file, which it takes over. The source fails at a key frame if the path
// names another file by then, so the channel opens that one. It serves [Config.Loop].
func LoopFile(opened *os.File) (File, error) {
	file, err := mediafile.New(opened)
	if err != nil {
		return nil, err
	}
	return &loopedFile{file: file, loop: file.Loop()}, nil
}

type loopedFile struct {
	file *mediafile.File
	loop *mediafile.Loop
}

func (l *loopedFile) Next() (splice.Message, error) {
	m, err := l.loop.Next()
	if role, _ := splice.Classify(m); role == splice.KeyFrame && l.file.Replaced() {
		return splice.Message{}, errReplaced
	}
	return m, err
}

func (l *loopedFile) MoveTo(timestamp uint32) { l.loop = l.file.LoopFrom(timestamp) }

func (l *loopedFile) Close() error { return l.file.Close() }
