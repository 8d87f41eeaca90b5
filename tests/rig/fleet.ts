import type { LabHost } from './lab.ts'

/** An event reported by a fleet node, with the time at which this process received it. */
export type FleetNotice =
  | { readonly type: 'joined' | 'dead'; readonly observer: string; readonly about: string; readonly at: number }
  | { readonly type: 'event'; readonly observer: string; readonly about: string; readonly at: number }

/** Running nodes of one mesh implementation, one per host, for comparison with another implementation. */
export interface Fleet {
  readonly name: string
  /** Process ids by host. */
  readonly pids: ReadonlyMap<string, number>
  /** Starts a host's node. Later nodes join through the first. */
  start(host: LabHost): Promise<void>
  /** Makes one node broadcast a message. @returns the subject of the resulting notices */
  announce(host: LabHost): Promise<string>
  /** Subscribes to notices. @returns a function that unsubscribes */
  onNotice(listener: (notice: FleetNotice) => void): () => void
  /** Stops everything that the lab does not manage. */
  stop(): Promise<void>
}
