import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { OUTSIDE_DATA } from '../needs/catalog.ts'

/**
 * Contexts that the CernVM project published: the real input that Muster must understand. They are others' work and so
 * no part of this repository; the tests read them from a folder beside the checkout.
 */
export const PUBLIC_CONTEXTS = [
  'aleph',
  'alice',
  'atlas',
  'cms-opendata',
  'default',
  'fcc-tutorial',
  'na48',
  'squid',
] as const

/** Name of one of them. */
export type PublicContext = (typeof PUBLIC_CONTEXTS)[number]

const FOLDER = join(OUTSIDE_DATA, 'public-contexts')

/** File of one of them. */
export function publicContextPath(name: PublicContext): string {
  return join(FOLDER, `${name}.context`)
}

/** Text of one of them. */
export function readPublicContext(name: PublicContext): string {
  return readFileSync(publicContextPath(name), 'utf8')
}
