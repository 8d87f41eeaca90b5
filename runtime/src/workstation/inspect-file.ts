import { closeSync, openSync, readdirSync, readlinkSync, readSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { searchableText } from '@muster/protocol/encoding/text.ts'
import { systemCode } from '../files/system-error.ts'

/** How much of a file is examined. Muster reads no larger file as a credential or a definition. */
const START_BYTES = 2 ** 20
const MAX_LINKS = 40

/** Normalizes a path so that all spellings that macOS or Windows takes for the same file are equal. */
export function foldPath(path: string): string {
  return path
    .normalize('NFKC')
    .replaceAll(/\p{Default_Ignorable_Code_Point}/gu, '')
    .toUpperCase()
    .toLowerCase()
    .replaceAll(/(?<=[^./ ])[. ]+(?=\/|$)/g, '')
}

/** Resolves the links in an absolute path, even if its target does not exist yet. */
export function followLinks(path: string, depth = 0): string {
  const real = ifAccessible(() => realpathSync.native(path))
  if (real !== undefined || depth > MAX_LINKS || dirname(path) === path) return real ?? path
  const parent = followLinks(dirname(path), depth + 1)
  const target = ifAccessible(() => readlinkSync(path))
  return target === undefined ? join(parent, basename(path)) : followLinks(resolve(parent, target), depth + 1)
}

/** Returns a test for whether a real path is one of these paths, or is below one. */
export function matchLocations(paths: readonly string[]): (real: string) => boolean {
  const locations = new Set(paths.map((path) => foldPath(followLinks(path))))
  return (real) => withParents(foldPath(real)).some((path) => locations.has(path))
}

/** Returns a path relative to a folder, or undefined if it is outside. */
export function pathBelow(folder: string, path: string): string | undefined {
  const inner = relative(folder, path)
  return /^\.\.(\/|$)/.test(inner) || isAbsolute(inner) ? undefined : inner
}

/** Lists a path and the folders above it. */
export function withParents(path: string): readonly string[] {
  return dirname(path) === path ? [path] : [path, ...withParents(dirname(path))]
}

/** Reads the start of a file, to search it. It is empty for anything but a readable, regular file. */
export function readStart(path: string): string {
  return searchableText(readFirstBytes(path))
}

/** Like {@link readStart}, but returns the bytes. */
export function readFirstBytes(path: string): Buffer {
  const stats = ifAccessible(() => statSync(path))
  const file = stats?.isFile() === true ? ifAccessible(() => openSync(path, 'r')) : undefined
  if (stats === undefined || file === undefined) return Buffer.alloc(0)
  try {
    const bytes = Buffer.allocUnsafe(Math.min(stats.size, START_BYTES))
    return bytes.subarray(0, readSync(file, bytes))
  } finally {
    closeSync(file)
  }
}

/** Lists the paths in a folder, if it can be read. */
export function pathsIn(folder: string): readonly string[] {
  return (ifAccessible(() => readdirSync(folder)) ?? []).map((name) => join(folder, name))
}

/** Returns undefined instead of throwing a system error. */
export function ifAccessible<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (systemCode(error) === undefined) throw error
    return undefined
  }
}
