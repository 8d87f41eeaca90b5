import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { getAsset, isSea } from 'node:sea'

/** Returns a file of `cli/shell/`, the code that runs on the cluster. */
export function readShell(name: string): string {
  const path = `cli/shell/${name}`
  // This module must be as deep as the bundle is in the npm package.
  return isSea() ? getAsset(path, 'utf8') : readFileSync(join(import.meta.dirname, '../../..', path), 'utf8')
}
