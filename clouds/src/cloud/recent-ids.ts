/** Maximum number of entries. No agent has this many requests outstanding. */
const MAX_ENTRIES = 10_000

/** What a driver remembers about its requests, by instance ID. The oldest entries are dropped when it is full. */
export class RecentIds<T> extends Map<string, T> {
  override set(id: string, value: T): this {
    super.set(id, value)
    for (const oldest of this.keys()) {
      if (this.size <= MAX_ENTRIES) break
      this.delete(oldest)
    }
    return this
  }
}
