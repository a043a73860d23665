// Package ktls runs the tests of TLS in a virtual machine whose kernel has TLS, which many
// containers and build machines lack. It boots Debian's kernel in QEMU, without hardware support
// or a network. make deps installs both.
package ktls
