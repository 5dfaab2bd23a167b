// Package node is a complete Hive node: its directory, the founding and joining of a cluster, and the daemon. It
// wires the other packages together, and run.go shows the order. No other package knows them all. Decisions belong
// into the other packages.
package node
