"""vlc.py URL [OPTION...] plays in libvlc 3, and writes each picture to the standard output."""
import os
import sys
import time
from ctypes import CDLL, CFUNCTYPE, POINTER, addressof, c_char_p, c_void_p, create_string_buffer

WIDTH, HEIGHT, DEPTH = 64, 32, 4
ENDED, FAILED = 6, 7  # of libvlc_state_t

vlc = CDLL("libvlc.so.5")
picture = create_string_buffer(WIDTH * HEIGHT * DEPTH)


def create(constructor, *arguments):
    constructor.restype = c_void_p
    return c_void_p(constructor(*arguments))


@CFUNCTYPE(c_void_p, c_void_p, POINTER(c_void_p))
def lock(_context, planes):
    planes[0] = addressof(picture)


@CFUNCTYPE(None, c_void_p, c_void_p)
def display(_context, _picture):
    try:
        os.write(1, picture.raw)
    except BrokenPipeError:  # the test has died
        os._exit(1)


url, *options = map(str.encode, sys.argv[1:])
options += [b"--aout=adummy", b"--audio-resampler=ugly", b"--avcodec-threads=1", b"--no-spu", b"--no-osd"]

instance = create(vlc.libvlc_new, len(options), (c_char_p * len(options))(*options))
media = create(vlc.libvlc_media_new_location, instance, url)
player = create(vlc.libvlc_media_player_new_from_media, media)

vlc.libvlc_video_set_callbacks(player, lock, None, display, None)
vlc.libvlc_video_set_format(player, b"RV32", WIDTH, HEIGHT, WIDTH * DEPTH)
vlc.libvlc_media_player_play(player)

while vlc.libvlc_media_player_get_state(player) not in (ENDED, FAILED):
    time.sleep(0.25)

os._exit(1)
