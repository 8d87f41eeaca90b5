import { closeSync, openSync, readSync } from 'node:fs'
import { join } from 'node:path'
import { cacheFormat } from '@muster/protocol/stored/stored-format.ts'
import { replaceFile } from '@muster/runtime/files/durable-file.ts'
import { readStoredFile } from '@muster/runtime/files/stored-file.ts'
import { followLinks, ifAccessible, pathBelow } from '@muster/runtime/workstation/inspect-file.ts'
import { Type } from 'typebox'
import type { ComputerDeps } from '../deps.ts'
import { shortHash, statePath } from './local-state.ts'
import type { ProjectFiles } from './project-files.ts'

/** For each file: its path and version, and the positions of the patterns that it matches. */
const FORMAT = cacheFormat('jobs/search', Type.Array(Type.Tuple([Type.String(), Type.Array(Type.Integer())])))

const CHUNK_BYTES = 2 ** 20
/** Consecutive chunks overlap by the length of the longest path. */
const OVERLAP_BYTES = 4096
/** Of a larger file, only the first chunk is searched. */
const MAX_BYTES = { data: 32 * 2 ** 20, program: 512 * 2 ** 20 }

/**
 * Returns the patterns for a real path in a file's bytes, as it is and as `~/…` or `$HOME/…`. They match neither a longer
 * name, nor the end of another path.
 */
export function patternsOf(path: string, home: string): Readonly<Record<'absolute' | 'inHome', RegExp>> {
  const toPattern = (text: string) => RegExp.escape(Buffer.from(text).toString('latin1'))
  const inJson = path.replaceAll(/[^\0-~]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`)
  const forms = [...new Set([path, inJson, encodeURI(path)])].map(toPattern).join('|')
  const inner = pathBelow(followLinks(home), path)
  const tail = inner && toPattern(`/${inner}`)
  // The text comes first in each pattern, which makes the search many times faster.
  return {
    absolute: new RegExp(String.raw`(?:${forms})(?![\w-])(?<!(?:/[\w.-]{1,255}|[.~])(?:${forms}))`),
    inHome: new RegExp(tail ? String.raw`${tail}(?![\w-])(?<=(?:~|\$[{(]?HOME[})"]{0,2})${tail})` : '^(?!)'),
  }
}

/** Returns the first uploaded file that matches each pattern. It reads only the files that have changed since last time. */
export async function searchFiles(
  deps: ComputerDeps,
  { folder, files }: { readonly folder: string; readonly files: ProjectFiles },
  patterns: readonly RegExp[],
): Promise<ReadonlyMap<RegExp, string>> {
  const cache = statePath(deps, `${shortHash([folder, ...patterns.map(String)])}.search`)
  const known = new Map(await readStoredFile(cache, FORMAT))
  const current = new Map<string, number[]>()
  const found = new Map<RegExp, string>()
  for (const [path, { size, mode }] of files.stats) {
    const key = `${path}\0${files.versions.get(path)}`
    const isWhole = size <= (mode & 0o100n ? MAX_BYTES.program : MAX_BYTES.data)
    const read = () => searchFile(join(folder, path), isWhole ? Number(size) : CHUNK_BYTES, patterns)
    const matches = known.get(key) ?? ifAccessible(read) ?? []
    current.set(key, matches)
    for (const [at, pattern] of patterns.entries())
      if (matches.includes(at) && !found.has(pattern)) found.set(pattern, path)
  }
  if (current.keys().some((key) => !known.has(key))) await replaceFile(cache, JSON.stringify([...current]))
  return found
}

function searchFile(path: string, end: number, patterns: readonly RegExp[]): number[] {
  const file = openSync(path, 'r')
  try {
    const chunk = Buffer.allocUnsafe(Math.min(end, CHUNK_BYTES + OVERLAP_BYTES))
    const matches = new Set<number>()
    for (let start = 0; start < end; start += CHUNK_BYTES) {
      const text = chunk.toString('latin1', 0, readSync(file, chunk, 0, chunk.length, start))
      for (const [at, pattern] of patterns.entries()) if (!matches.has(at) && pattern.test(text)) matches.add(at)
    }
    return [...matches]
  } finally {
    closeSync(file)
  }
}
