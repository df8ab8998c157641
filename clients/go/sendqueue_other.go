//go:build !linux

package multiraft

import "net"

// limitSendQueue keeps the kernel from taking megabytes at once, so that the progress of the writes
// is close to the progress on the link.
func limitSendQueue(socket *net.TCPConn) { _ = socket.SetWriteBuffer(256 << 10) }

// sendQueueBytes counts all written bytes as acknowledged, because it cannot ask this system.
func sendQueueBytes(*net.TCPConn) int { return 0 }
