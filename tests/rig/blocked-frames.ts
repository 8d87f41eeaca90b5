/** Frames in transit, each with its arrival time. */
export interface BlockedFrames<T> {
  /**
   * @param at - when it is due, in milliseconds on any clock
   * @returns false if the buffer is full and the frame is dropped
   */
  block(frame: T, at: number): boolean
  /** Removes and returns the frames that are due, earliest first, with ties in insertion order. */
  takeDue(now: number): readonly T[]
  /** When the next frame is due. Undefined if none is pending. */
  nextAt(): number | undefined
}

/** @param options.capacity - maximum number of pending frames, at least 1 */
export function createBlockedFrames<T>(options: { readonly capacity: number }): BlockedFrames<T> {
  const blocked: { readonly frame: T; readonly at: number }[] = []
  /** How many are due by then. */
  const countDue = (now: number) => {
    let [from, to] = [0, blocked.length]
    while (from < to) {
      const middle = (from + to) >> 1
      const at = blocked[middle]?.at ?? Number.POSITIVE_INFINITY
      if (at <= now) from = middle + 1
      else to = middle
    }
    return from
  }
  return {
    block(frame, at) {
      if (blocked.length >= options.capacity) return false
      blocked.splice(countDue(at), 0, { frame, at })
      return true
    },
    takeDue: (now) => blocked.splice(0, countDue(now)).map(({ frame }) => frame),
    nextAt: () => blocked[0]?.at,
  }
}
