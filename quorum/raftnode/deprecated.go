package raftnode

import "github.com/hashicorp/raft"

// This file keeps the names of release 0.1.0 that have moved or changed.

// Deprecated: Use [Node.FollowerAnswered].
func (n *Node) Heard() *Signal { return n.FollowerAnswered() }

// Deprecated: Use [Node.GetLog].
func (n *Node) ReadLog(index uint64, entry *raft.Log) error { return n.GetLog(index, entry) }

// Deprecated: Use [Signal.Notify].
func (s *Signal) Tell() { s.Notify() }
