/** A cloud's notice that it is reclaiming this spot machine. */
export interface EvictionNotice {
  /** Display name of the notice's source. */
  readonly from: string
  /** Termination time in epoch milliseconds; undefined if eviction is only likely. */
  readonly endsAt: number | undefined
}

/** Provides eviction notices for one type of cloud. */
export interface EvictionSource {
  /** Whether this machine can be evicted at all. Checked once, at startup. */
  isSpot(signal: AbortSignal): Promise<boolean>
  /**
   * Returns the current notice; undefined if there is none or it was withdrawn.
   * @throws if the cloud does not respond
   */
  read(signal: AbortSignal): Promise<EvictionNotice | undefined>
}
