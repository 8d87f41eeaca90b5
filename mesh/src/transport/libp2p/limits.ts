/** Limits of the libp2p adapter; docs/reference/mesh.md explains them. */

/**
 * Silence after which a peer is pinged. Shorter intervals cost traffic, longer ones delay the detection of silent
 * hosts.
 */
export const PING_INTERVAL_MS = 12_000
/** Time for the answer to a ping, */
export const PING_TIMEOUT_MS = 3_000
/**
 * or this many round trips, if that is longer. A lower factor cuts connections to live but overloaded peers, and each
 * reconnect costs both ends more than many pings.
 */
export const PING_TIMEOUT_ROUND_TRIPS = 8
/** Longest time for the answer to a ping: a silent host is detected within twice the interval. */
export const MAX_PING_TIMEOUT_MS = 12_000
/**
 * Longest interval between two measurements of the round trip, whichever end sends the pings. Each minute, they would add a
 * tenth to what an idle worker receives.
 */
export const RTT_INTERVAL_MS = 180_000
/** Life of a connection that no cluster admits, unless it is used for joining. */
export const NON_MEMBER_TTL_MS = 30_000
/** Life of such a connection in any case. */
export const NON_MEMBER_MAX_TTL_MS = 180_000
/** Concurrent handshakes of inbound connections, */
export const MAX_HANDSHAKES = 256
/** and of these from one network; a whole cloud behind NAT is one. */
export const MAX_HANDSHAKES_PER_NETWORK = 32
/** Remembered networks of members; the oldest is forgotten first. */
export const MAX_KNOWN_NETWORKS = 4_096
/** New connections in a second from one address. */
export const MAX_NEW_PER_SECOND = 64
/** Concurrent connections of non-members. Beyond it, the oldest idle one of the network with the most is closed. */
export const MAX_NON_MEMBERS = 256
/** Open streams of a non-member: greeting, identify, ping and joining, and as many again that are closing. */
export const MAX_STREAMS_PER_NON_MEMBER = 8
/** Unread bytes from a non-member. Their protocols are read at once, so a backlog means misuse. */
export const MAX_UNREAD_PER_NON_MEMBER_BYTES = 128 * 1024
/** Interval between two checks of a non-member. */
export const NON_MEMBER_CHECK_MS = 1_000
/** Connections to one peer: both may have dialed, and earlier connections may not have closed yet. */
export const MAX_CONNECTIONS_PER_PEER = 4
/** Concurrent connections. */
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
/** Clusters that two peers may greet each other in. */
export const MAX_CLUSTERS_PER_PEER = 32
/** Greetings on one connection in a minute; each costs the verification of a certificate. */
export const MAX_GREETINGS_PER_MINUTE = 60
/** Queued control frames for a peer that does not read; then the connection is cut. */
export const MAX_WAITING_FRAMES = 128
/** Buffered bytes of a stream, besides its current frame; beyond them the sender is paused. */
export const READ_AHEAD_BYTES = 64 * 1024
/** Flow control window of a stream: the smallest that yamux allows. */
export const STREAM_WINDOW_BYTES = 256 * 1024
/** Open streams of a connection in each direction. */
export const MAX_STREAMS_PER_CONNECTION = 128
/** The same for relays and for peers behind one: each relayed connection is a stream. */
export const MAX_STREAMS_WITH_RELAY = 512
/** Peers whose addresses are remembered. */
export const MAX_KNOWN_PEERS = 1_024
/** Concurrent dials of one tenant on a shared host; libp2p allows 100 in all. */
export const MAX_DIALS_PER_TENANT = 8
/** Addresses tried in one dial. */
export const MAX_DIALED_ADDRESSES = 8
/** Interval between two checks of all connections. */
export const MAINTENANCE_INTERVAL_MS = 5_000
