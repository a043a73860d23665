package httpstream

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strconv"
	"time"
)

// replay answers the request that some bytes start with, if the client made the like before.
// It returns how many bytes that request had; 0: net/http has to answer it.
func (s *Server) replay(c *clientConn, b []byte) (size int, err error) {
	for _, p := range [...]**replay{&c.playlist, &c.segment} {
		if *p == nil {
			continue
		}
		asked, size := (*p).question(b)
		if size == 0 {
			continue
		}
		if time.Now().After((*p).until) || s.config.HintKey() != (*p).key {
			*p = nil
			return 0, nil
		}
		answered, err := s.answerReplay(c, *p, asked)
		if !answered {
			return 0, nil
		}
		return size, err
	}
	return 0, nil
}

// answerReplay asks the origin if the viewer's session is as it was. It reports whether the
// client has an answer.
func (s *Server) answerReplay(c *clientConn, p *replay, asked []byte) (answered bool, err error) {
	v := s.viewers.visit(p.viewer)
	if v == nil {
		return false, nil
	}
	defer s.viewers.leave(v)
	origin := v.session.Origin()
	if origin.Incarnation != p.origin || len(origin.Endpoints.HTTP) == 0 || origin.Endpoints.HTTP[0] != p.addr || !s.holds(p.viewer.stream, origin) {
		return false, nil
	}
	if p.name > 0 && s.isStatic(p.dir+string(nameAt(asked[p.name:]))) {
		return false, nil
	}
	conn := s.kept.take(p.addr)
	if conn == nil {
		return false, nil
	}
	if p.name > 0 {
		return s.replaySegment(c, p, conn, v, asked)
	}
	return s.replayPlaylist(c, p, conn, v)
}

// askAgain asks an origin and returns what it answers at once; nil: the connection is of no
// use any more.
func (s *Server) askAgain(conn *originConn, asked, room []byte) (text []byte) {
	n, err := conn.repeat(asked, room, min(replayPatience, s.config.AnswerTimeout))
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		_ = conn.Close() // as an origin may do at any time
		return nil
	}
	return room[:n]
}

// replayPlaylist fetches a playlist and puts the hints into it. answered is false if that is
// left to net/http, and the error one of writing.
func (s *Server) replayPlaylist(c *clientConn, p *replay, conn *originConn, v *viewer) (answered bool, err error) {
	in, out := s.pools.buffer(), s.pools.buffer()
	defer s.pools.putBuffer(in)
	defer s.pools.putBuffer(out)
	p.tracked.Sent = time.Now()
	text := s.askAgain(conn, p.asked, *in)
	if text == nil {
		return false, nil
	}
	answer, head, length := appendPlainHead((*out)[:0], text, p.secret, describedAnew)
	if size := head + length; len(text) < size && size <= len(*in) {
		n, _ := io.ReadFull(conn, (*in)[len(text):size]) // net/http finds out what is wrong
		text = (*in)[:len(text)+n]
	}
	if head > 0 && len(text) == head+length && s.passesUnchanged(c, p, text[head:]) {
		answer, length = p.edited(answer, text[head:])
	} else {
		length = 0
	}
	if length == 0 {
		c.leave(conn, p.addr, p.asked, text)
		return false, nil
	}
	s.kept.keep(p.addr, conn)
	err = c.send(answer)
	v.session.Count(0, int64(length))
	s.viewers.lengthen(v, p.edit.target)
	s.endIfSlow(v, err)
	return true, err
}

// passesUnchanged reports whether a playlist needs nothing but its hints.
func (s *Server) passesUnchanged(c *clientConn, p *replay, text []byte) bool {
	return (p.tracked.Context == "" || !isMaster(text)) && s.playlists.Continue(c.serving, p.tracked, p.server, p.print, text) == nil
}

// endIfSlow ends the session of a viewer that has stopped reading.
func (s *Server) endIfSlow(v *viewer, err error) {
	if err != nil && writeFailed(err) != nil {
		s.viewers.drop(v, writeFailed(err))
	}
}

// replaySegment passes a segment on, like replayPlaylist.
func (s *Server) replaySegment(c *clientConn, p *replay, conn *originConn, v *viewer, asked []byte) (answered bool, err error) {
	const first = 4 << 10 // bytes read with the header, the rest is spliced
	room := s.pools.buffer()
	defer s.pools.putBuffer(room)
	text := s.askAgain(conn, asked, (*room)[:first])
	if text == nil {
		return false, nil
	}
	answer, head, length := appendPlainHead((*room)[first:first], text, p.secret, asItIs)
	if head == 0 || len(text) > head+length {
		c.leave(conn, p.addr, asked, text)
		return false, nil
	}
	begun := text[head:]
	answer = append(strconv.AppendInt(answer, int64(length), 10), headerEnd...)
	if err = c.send(append(answer, begun...)); err != nil {
		_ = conn.Close()
		s.endIfSlow(v, err)
		return true, err
	}
	v.session.Count(0, int64(len(begun)))
	patience := max(s.config.AnswerTimeout, s.viewers.holdOf(v))
	body := &originBody{
		ReadCloser: io.NopCloser(io.LimitReader(conn, int64(length-len(begun)))), conn: conn, addr: p.addr, kept: &s.kept,
		stop: context.AfterFunc(c.serving, func() { _ = conn.Close() }), each: patience, left: patience,
		reusable: true, ended: length == len(begun), size: int64(length), read: int64(len(begun)),
	}
	defer body.Close() //nolint:errcheck // the body is there, or not whole
	return true, s.passBody(c, body, v)
}

// passBody passes on what is left of a body. Errors are of either side.
func (s *Server) passBody(c *clientConn, body *originBody, v *viewer) error {
	count := func(n int64) { v.session.Count(0, n) }
	if all, ok := restOf(body, c, count); ok {
		_, err := io.Copy(c, all)
		if all.failed != nil {
			s.viewers.drop(v, cutShort(all.failed))
		} else {
			s.endIfSlow(v, err)
		}
		return err
	}
	n, read, written := s.copyTo(c, body)
	count(n)
	if read != nil {
		s.viewers.drop(v, cutShort(read))
	}
	s.endIfSlow(v, written)
	return errors.Join(read, written)
}

// edited appends a playlist with its hints to the header for the client, and returns its
// length; 0: it is none, or too long.
func (p *replay) edited(head, list []byte) (_ []byte, length int) {
	if !hasMagic(list) {
		return nil, 0
	}
	start := len(head)
	for line := range bytes.Lines(list) {
		if head = p.edit.line(head, line); len(head) > playlistSize {
			return nil, 0 // hints make a hostile one many times longer
		}
	}
	length = len(head) - start
	var room [32]byte
	return slices.Insert(head, start, append(strconv.AppendInt(room[:0], int64(length), 10), headerEnd...)...), length
}
