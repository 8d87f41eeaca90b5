import { MINUTE_MS } from '@muster/protocol/time/units.ts'

/** At most `count` within `windowMs`. */
export interface Limit {
  readonly count: number
  readonly windowMs: number
}

/**
 * A limit that many people share. Above it nobody is refused; those who are new take turns, one each `turnMs`, and those who
 * were right before go on as ever.
 */
export interface SharedLimit extends Limit {
  readonly turnMs: number
}

/** Every bound of the coordinator that an operator or a test may want to move. */
export interface Limits {
  /** Wrong sign-ins of one name from one host before each further one waits, twice as long each time. */
  readonly signInPerLogin: Limit
  /** The same from anywhere: a spread attack slows down, and its victim only in places where she never signed in. */
  readonly signInPerLoginAnywhere: SharedLimit
  readonly signInPerNetwork: SharedLimit
  readonly newAccountsPerNetwork: SharedLimit
  readonly newDevicesPerNetwork: SharedLimit
  /** Replies of identity providers: each is a question to the provider, which has limits of its own. */
  readonly providerRepliesPerNetwork: SharedLimit
  /** Programs that wait to be approved; the oldest one makes room for the next. */
  readonly waitingDevices: number
  readonly wrongUserCodesPerAccount: Limit
  /** Wrong PINs; lower stops guessing sooner, higher forgives more typing. */
  readonly wrongClaimsPerAccount: Limit
  readonly wrongClaimsPerNetwork: SharedLimit
  /** Wrong PINs of all together: with L live PINs, each try hits one with L / 160,000. */
  readonly wrongClaimsInAll: SharedLimit
  /** Claims, right or wrong, of one account. */
  readonly claimsPerAccount: Limit
  readonly livePairings: number
  readonly livePairingsPerNetwork: number
  readonly newPairingsPerNetwork: SharedLimit
  readonly contextsPerAccount: number
  /** All versions of contexts and clusters; the operator sets it as `account-quota-mb`. */
  readonly storedBytesPerAccount: number
  /** Changes with an Idempotency-Key in a day: their answers are kept for that long. */
  readonly keyedChangesPerDay: number
  /** What one account's pairings may hold at one time, beside that: a full account can still pair. */
  readonly mailboxBytesPerAccount: number
  /** PINs that a page may ask one machine for; the machine has a limit of its own. */
  readonly pinRequestsPerMachine: Limit
  /** Times that one account may ask to be let in to one machine, whose owner may have said no. */
  readonly accessRequestsPerGuest: Limit
  /** Consoles of machines that one account looks at. */
  readonly consolesPerAccount: Limit
  readonly tokensPerAccount: number
  /** People and groups with whom one thing is shared. */
  readonly sharesPerThing: number
  /** That one account has made, and in which it may be. */
  readonly groupsPerAccount: number
  readonly membersPerGroup: number
  readonly invitationsPerGroup: number
  /** Names that do not exist, when somebody shares a thing: each answer tells whether an account exists. */
  readonly wrongNamesPerAccount: Limit
  /** API tokens of accounts without a password work for so long after the last sign-in; set as `provider-token-days`. */
  readonly tokenProofMs: number
  readonly machinesPerAccount: number
  readonly clustersPerAccount: number
  /** That an account has in one cloud of somebody else; its agent serves a limited number, and others need room too. */
  readonly clustersPerGuest: number
  readonly cloudsPerAccount: number
  /** Machines of one cluster that were authorized and have not joined yet. */
  readonly awaitedPerCluster: number
  /** Event streams in all; the oldest of the network with most ends for another one, and is opened again by its page. */
  readonly streams: number
  readonly streamsPerAccount: number
  /** Requests of pairings that wait for news. */
  readonly waitingRequests: number
  /** Of them, those of one agent, or of one account for one machine. */
  readonly waitingRequestsPerParty: number
  /** Open connections, used or not. */
  readonly connections: number
  /** A request has arrived by then, with its body, in milliseconds; how long the answer takes is another matter. */
  readonly requestMs: number
  /** Bytes of requests that are received and handled at one time. */
  readonly receivedBytes: number
  /** Of them, those of one account, machine or pairing. */
  readonly receivedBytesPerParty: number
  /** Bytes of large answers that wait to be taken by their readers. */
  readonly sentBytes: number
  readonly sentBytesPerParty: number
  /** Exchanges of paired machines that wait for orders; strangers have no part in them. */
  readonly waitingMachines: number
  /** The same of cloud agents. */
  readonly waitingCloudAgents: number
  /** Orders with their answers that one account may have at one time. */
  readonly orderBytesPerAccount: number
  /** Files of releases that are sent at one time. */
  readonly downloads: number
  /** Missed events that are replayed; further back, a client must read the lists again. */
  readonly replayedEvents: number
  /** How long events are kept, in milliseconds. */
  readonly eventRetentionMs: number
}

/** Limits for a coordinator of a group or an experiment. */
export const DEFAULT_LIMITS: Limits = {
  signInPerLogin: { count: 5, windowMs: 15 * MINUTE_MS },
  signInPerLoginAnywhere: { count: 50, windowMs: 15 * MINUTE_MS, turnMs: 5000 },
  signInPerNetwork: { count: 50, windowMs: 15 * MINUTE_MS, turnMs: 1000 },
  newAccountsPerNetwork: { count: 30, windowMs: 60 * MINUTE_MS, turnMs: 10_000 },
  newDevicesPerNetwork: { count: 60, windowMs: 10 * MINUTE_MS, turnMs: 5000 },
  providerRepliesPerNetwork: { count: 600, windowMs: 10 * MINUTE_MS, turnMs: 200 },
  waitingDevices: 10_000,
  wrongUserCodesPerAccount: { count: 5, windowMs: 10 * MINUTE_MS },
  wrongClaimsPerAccount: { count: 5, windowMs: 10 * MINUTE_MS },
  wrongClaimsPerNetwork: { count: 20, windowMs: 10 * MINUTE_MS, turnMs: 2000 },
  wrongClaimsInAll: { count: 200, windowMs: 10 * MINUTE_MS, turnMs: 1000 },
  claimsPerAccount: { count: 60, windowMs: 10 * MINUTE_MS },
  livePairings: 10_000,
  livePairingsPerNetwork: 500,
  newPairingsPerNetwork: { count: 2000, windowMs: 15 * MINUTE_MS, turnMs: 1000 },
  contextsPerAccount: 5000,
  storedBytesPerAccount: 100_000_000,
  keyedChangesPerDay: 20_000,
  mailboxBytesPerAccount: 32_000_000,
  pinRequestsPerMachine: { count: 10, windowMs: 60 * MINUTE_MS },
  accessRequestsPerGuest: { count: 2, windowMs: 24 * 60 * MINUTE_MS },
  consolesPerAccount: { count: 60, windowMs: 10 * MINUTE_MS },
  tokensPerAccount: 100,
  sharesPerThing: 100,
  groupsPerAccount: 100,
  membersPerGroup: 500,
  invitationsPerGroup: 50,
  wrongNamesPerAccount: { count: 10, windowMs: 60 * MINUTE_MS },
  tokenProofMs: 30 * 24 * 60 * MINUTE_MS,
  machinesPerAccount: 20_000,
  clustersPerAccount: 100,
  clustersPerGuest: 50,
  cloudsPerAccount: 100,
  awaitedPerCluster: 1000,
  streams: 2000,
  streamsPerAccount: 10,
  waitingRequests: 5000,
  waitingRequestsPerParty: 6,
  connections: 20_000,
  requestMs: 2 * MINUTE_MS,
  receivedBytes: 64_000_000,
  receivedBytesPerParty: 8_100_000,
  sentBytes: 64_000_000,
  sentBytesPerParty: 6_500_000,
  waitingMachines: 20_000,
  waitingCloudAgents: 2000,
  orderBytesPerAccount: 100_000_000,
  downloads: 32,
  replayedEvents: 5000,
  eventRetentionMs: 400 * 24 * 60 * MINUTE_MS,
}
