import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { NO_VALUES } from '@muster/contexts/parameters/fill-in.ts'
import { renderContext } from '@muster/contexts/parameters/render-context.ts'
import { PROJECT_ROOT } from './program.ts'

const FOLDER = join(PROJECT_ROOT, 'contexts/library')

/** Names of the ready-made contexts that ship with Muster. */
export const LIBRARY: readonly string[] = readdirSync(FOLDER).map((file) => file.replace(/\.context$/, ''))

/** Returns the path of a library context. */
export function libraryPath(name: string): string {
  return join(FOLDER, `${name}.context`)
}

/** Returns the text of a library context. */
export function readLibrary(name: string): string {
  return readFileSync(libraryPath(name), 'utf8')
}

/** Returns the text of a library context with each parameter replaced by its default. */
export function readFilledIn(name: string): string {
  const { text } = renderContext(readLibrary(name), { given: NO_VALUES, kept: NO_VALUES })
  if (text === undefined) throw new Error(`${name} cannot be used without values`)
  return text
}
