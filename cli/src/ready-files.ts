import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getAsset, getAssetKeys, isSea } from 'node:sea'
import { didYouMean } from '@muster/contexts/userdata/suggest.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from './cli-error.ts'

/** Texts that are shipped with this program, to start from: their folders in the checkout, which `packaging` puts inside. */
const READY = {
  context: { folder: 'contexts/library', ending: '.context' },
  cluster: { folder: 'clusters/library', ending: '.yaml' },
} as const

/** A text to start from. */
export interface ReadyFile {
  readonly name: string
  readonly text: string
}

/** All of one kind, by name. @throws {CliError} not-found - a program without its files */
export async function readReady(kind: keyof typeof READY): Promise<readonly ReadyFile[]> {
  const { folder, ending } = READY[kind]
  const files = isSea() ? readAssets(`${folder}/`) : await readFolder(folder)
  return files
    .map(({ name, text }) => ({ name: name.slice(0, -ending.length), text }))
    .sort((left, right) => compareStrings(left.name, right.name))
}

function readAssets(prefix: string): readonly ReadyFile[] {
  const keys = getAssetKeys().filter((key) => key.startsWith(prefix))
  return keys.map((key) => ({ name: key.slice(prefix.length), text: getAsset(key, 'utf8') }))
}

async function readFolder(folder: string): Promise<readonly ReadyFile[]> {
  // Undefined in a bundle that is no executable, which has no files beside it.
  const here: string | undefined = import.meta.dirname
  if (here === undefined) {
    const hint = 'Use the single executable, or a checkout.'
    throw new CliError('not-found', 'This program has no ready contexts with it', { hint })
  }
  const path = join(here, '../..', folder)
  const names = await readdir(path)
  return await Promise.all(names.map(async (name) => ({ name, text: await readFile(join(path, name), 'utf8') })))
}

/** The one of this name. @throws {CliError} not-found */
export function findReady<T extends { readonly name: string }>(
  all: readonly T[],
  name: string,
  kind: keyof typeof READY,
): T {
  const found = all.find((one) => one.name === name)
  if (found !== undefined) return found
  const names = all.map((one) => one.name)
  throw new CliError('not-found', `No ${kind} named "${printable(name)}" comes with Muster`, {
    hint: didYouMean(name, names) ?? `See them with "muster ${kind} new".`,
  })
}
