/** Entries are copied in chunks of 2^5. Smaller chunks lengthen the chunk list, and larger ones slow down each copy. */
const PIECE_BITS = 5
const PIECE_SIZE = 1 << PIECE_BITS

type Piece<K, V> = readonly [K, V][]

/**
 * An immutable map whose `with` copies one small piece, whatever the size of the map: a state machine can be a pure
 * function and still hold thousands of members. Iterates in the order of insertion, as `Map` does.
 */
export class OrderedMap<K, V> implements ReadonlyMap<K, V> {
  readonly size: number
  /** Index of each key. It only grows, and all maps made from each other by `with` share it. */
  readonly #indexes: Map<K, number>
  readonly #pieces: readonly Piece<K, V>[]

  private constructor(indexes: Map<K, number>, pieces: readonly Piece<K, V>[], size: number) {
    this.#indexes = indexes
    this.#pieces = pieces
    this.size = size
  }

  /** Copies a map, in linear time; returns an `OrderedMap` itself. */
  static from<K, V>(map: ReadonlyMap<K, V>): OrderedMap<K, V> {
    if (map instanceof OrderedMap) return map
    const entries = [...map]
    const indexes = new Map(entries.map(([key], index) => [key, index]))
    const pieces: Piece<K, V>[] = []
    for (let from = 0; from < entries.length; from += PIECE_SIZE) pieces.push(entries.slice(from, from + PIECE_SIZE))
    return new OrderedMap(indexes, pieces, entries.length)
  }

  get(key: K): V | undefined {
    const index = this.#indexes.get(key)
    if (index === undefined || index >= this.size) return undefined
    return this.#pieces[index >> PIECE_BITS]?.[index & (PIECE_SIZE - 1)]?.[1]
  }

  has(key: K): boolean {
    const index = this.#indexes.get(key)
    return index !== undefined && index < this.size
  }

  /** Returns a map with one entry set. */
  with(key: K, value: V): OrderedMap<K, V> {
    const known = this.#indexes.get(key)
    if (known !== undefined && known < this.size) return this.#withAt(known, [key, value], this.size)
    // Another map has grown from this one before, and its new key has taken the next index.
    if (this.#indexes.size !== this.size) return OrderedMap.from(new Map(this).set(key, value))
    this.#indexes.set(key, this.size)
    return this.#withAt(this.size, [key, value], this.size + 1)
  }

  /** Returns a map without a key, in linear time. */
  without(key: K): OrderedMap<K, V> {
    if (!this.has(key)) return this
    const left = new Map(this)
    left.delete(key)
    return OrderedMap.from(left)
  }

  forEach(run: (value: V, key: K, map: ReadonlyMap<K, V>) => void): void {
    for (const [key, value] of this.entries()) run(value, key, this)
  }

  entries(): MapIterator<[K, V]> {
    return this.#list().values()
  }

  keys(): MapIterator<K> {
    return this.#list()
      .map(([key]) => key)
      .values()
  }

  values(): MapIterator<V> {
    return this.#list()
      .map(([, value]) => value)
      .values()
  }

  [Symbol.iterator](): MapIterator<[K, V]> {
    return this.entries()
  }

  /** Returns an array, as iterating over one creates no object for each entry; a generator would. */
  #list(): Piece<K, V> {
    const [first = [], ...others] = this.#pieces
    return others.length === 0 ? first : this.#pieces.flat()
  }

  #withAt(position: number, entry: [K, V], size: number): OrderedMap<K, V> {
    const index = position >> PIECE_BITS
    const piece = this.#pieces[index]?.slice() ?? []
    piece[position & (PIECE_SIZE - 1)] = entry
    const pieces = this.#pieces.slice()
    pieces[index] = piece
    return new OrderedMap(this.#indexes, pieces, size)
  }
}
