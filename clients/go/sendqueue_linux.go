package multiraft

import (
	"net"
	"syscall"
	"unsafe"
)

// limitSendQueue does nothing, because Linux tells how much of the queue is left.
func limitSendQueue(*net.TCPConn) {}

// sendQueueBytes returns the bytes that were written, but that the peer has not acknowledged.
func sendQueueBytes(socket *net.TCPConn) int {
	var count int32
	if raw, err := socket.SyscallConn(); err == nil {
		// Both calls fail only for a closed socket, whose queue no longer matters.
		_ = raw.Control(func(fd uintptr) {
			_, _, _ = syscall.Syscall(syscall.SYS_IOCTL, fd, syscall.TIOCOUTQ, uintptr(unsafe.Pointer(&count)))
		})
	}
	return int(count)
}
