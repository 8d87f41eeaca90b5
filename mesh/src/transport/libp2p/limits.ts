/** Limits of the libp2p adapter; docs/reference/mesh.md explains them. */

/**
 * Silence after which a peer is pinged. Shorter intervals cost traffic, longer ones delay the detection of silent
 * hosts.
 */
export const PING_INTERVAL_MS = 12_000
/** Minimum timeout for a ping. */
export const PING_TIMEOUT_MS = 3_000
/**
 * Ping timeout in round trips, if that is longer than `PING_TIMEOUT_MS`. A lower factor drops live but overloaded
 * peers, and a reconnect costs more than many pings.
 */
export const PING_TIMEOUT_ROUND_TRIPS = 8
/** Maximum timeout for a ping, so that a silent host is detected within twice the ping interval. */
export const MAX_PING_TIMEOUT_MS = 12_000
/**
 * Maximum interval between round-trip measurements. Measuring every minute would add 10% to an idle worker's traffic.
 */
export const RTT_INTERVAL_MS = 180_000
/** Lifetime of an idle connection from a non-member. */
export const NON_MEMBER_TTL_MS = 30_000
/** Maximum lifetime of a connection from a non-member, even while it is joining. */
export const NON_MEMBER_MAX_TTL_MS = 180_000
/** Maximum number of concurrent inbound handshakes. */
export const MAX_HANDSHAKES = 256
/** Maximum number of concurrent inbound handshakes per network. A whole cloud behind NAT is one network. */
export const MAX_HANDSHAKES_PER_NETWORK = 32
/** Maximum number of remembered member networks. The oldest is dropped first. */
export const MAX_KNOWN_NETWORKS = 4_096
/** Maximum number of new connections per second from one address. */
export const MAX_NEW_PER_SECOND = 64
/** Maximum number of non-member connections. Beyond it, the oldest idle one from the busiest network is closed. */
export const MAX_NON_MEMBERS = 256
/** Maximum open streams of a non-member: greeting, identify, ping and join, plus as many that are closing. */
export const MAX_STREAMS_PER_NON_MEMBER = 8
/** Maximum unread bytes from a non-member. Its protocols are read immediately, so a backlog indicates abuse. */
export const MAX_UNREAD_PER_NON_MEMBER_BYTES = 128 * 1024
/** Interval between two checks of a non-member. */
export const NON_MEMBER_CHECK_MS = 1_000
/** Maximum connections to one peer. Both sides may have dialed, and earlier connections may still be closing. */
export const MAX_CONNECTIONS_PER_PEER = 4
/** Maximum number of concurrent connections. */
export const MAX_CONNECTIONS = 2_048
/** Time for a dial, including the greeting. */
export const DIAL_TIMEOUT_MS = 10_000
/** Time for one address of a dial. */
export const ADDRESS_TIMEOUT_MS = 5_000
/** Time to open a stream and name its cluster. */
export const OPEN_TIMEOUT_MS = 10_000
/** Time for which a peer may not dial in after this node has hung up on it. */
export const DENY_MS = 3_000
/** Time to close a connection cleanly; then it is cut. */
export const CLOSE_TIMEOUT_MS = 1_000
/** Maximum number of clusters that share one connection. */
export const MAX_CLUSTERS_PER_PEER = 32
/** Maximum greetings per minute on one connection. Each requires a certificate verification. */
export const MAX_GREETINGS_PER_MINUTE = 60
/** Maximum queued control frames for a peer that does not read. Beyond it, the connection is aborted. */
export const MAX_WAITING_FRAMES = 128
/** Read-ahead buffer of a stream, excluding its current frame. When it is full, the sender is paused. */
export const READ_AHEAD_BYTES = 64 * 1024
/** Flow control window of a stream: the smallest that yamux allows. */
export const STREAM_WINDOW_BYTES = 256 * 1024
/** Maximum open streams per connection and direction. */
export const MAX_STREAMS_PER_CONNECTION = 128
/** Maximum open streams for relays and the peers behind them, where each relayed connection is a stream. */
export const MAX_STREAMS_WITH_RELAY = 512
/** Maximum number of peers whose addresses are remembered. */
export const MAX_KNOWN_PEERS = 1_024
/** Maximum concurrent dials per tenant on a shared host. libp2p allows 100 in total. */
export const MAX_DIALS_PER_TENANT = 8
/** Maximum number of addresses tried per dial. */
export const MAX_DIALED_ADDRESSES = 8
/** Interval between two checks of all connections. */
export const MAINTENANCE_INTERVAL_MS = 5_000
