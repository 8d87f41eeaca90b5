import { crc32 } from 'node:zlib'

const CHECKSUM_CHARS = 8

/** Encodes a value as a log line: checksum, space, JSON. */
export function encodeLine(value: unknown): string {
  const json = JSON.stringify(value)
  return `${checksumOf(json)} ${json}\n`
}

/** The values in a log, and whether it is damaged. */
export interface DecodedLines {
  /** Unvalidated JSON values. A checksum does not authenticate them, so callers must check their shape. */
  readonly values: readonly unknown[]
  /** The last line is truncated or damaged, which means that its write was never confirmed. */
  readonly isTorn: boolean
  /** A line before the last is damaged: the disk or another program has changed it. */
  readonly isDamaged: boolean
}

/** Reads the intact lines of a log; damaged ones are left out and reported. */
export function decodeLines(text: string): DecodedLines {
  const lines = text.split('\n')
  const tail = lines.pop() ?? ''
  const values: unknown[] = []
  let isTorn = tail !== ''
  let isDamaged = false
  lines.forEach((line, number) => {
    const value = decodeLine(line)
    if (value !== undefined) values.push(value)
    else if (number === lines.length - 1 && tail === '') isTorn = true
    else isDamaged = true
  })
  return { values, isTorn, isDamaged }
}

function decodeLine(line: string): unknown {
  const json = line.slice(CHECKSUM_CHARS + 1)
  if (line.slice(0, CHECKSUM_CHARS) !== checksumOf(json)) return undefined
  try {
    return JSON.parse(json)
  } catch {
    // A damaged line with a checksum that fits by chance.
    return undefined
  }
}

function checksumOf(text: string): string {
  return crc32(text).toString(16).padStart(CHECKSUM_CHARS, '0')
}
