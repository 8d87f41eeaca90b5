/** A hash of everything that happens. Two runs with the same seed produce the same hash. */
export interface Trace {
  add(...parts: readonly (string | number)[]): void
  /** 8 hexadecimal digits. */
  hash(): string
}

/** Creates an empty trace. @see Fowler, Noll, Vo, FNV-1a, 32 bits */
export function createTrace(): Trace {
  let hash = 0x811c9dc5
  const fold = (text: string) => {
    for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
  }
  return {
    add(...parts) {
      for (const part of parts) fold(`${part} `)
    },
    hash: () => (hash >>> 0).toString(16).padStart(8, '0'),
  }
}
