import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { getAsset, getAssetKeys, isSea } from 'node:sea'
import { didYouMean } from '@muster/contexts/userdata/diagnostics/suggest.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { printable } from '@muster/protocol/encoding/printable.ts'
import { CliError } from '@muster/runtime/workstation/cli-error.ts'

/** Locations of the built-in templates in the checkout. `packaging` embeds them in the executable. */
const TEMPLATES = {
  context: { folder: 'contexts/library', ending: '.context' },
  cluster: { folder: 'clusters/library', ending: '.yaml' },
} as const

/** A built-in template. */
export interface Template {
  readonly name: string
  readonly text: string
}

/** Lists the templates of one kind, sorted by name. @throws {CliError} not-found - this build has no templates */
export async function readTemplates(kind: keyof typeof TEMPLATES): Promise<readonly Template[]> {
  const { folder, ending } = TEMPLATES[kind]
  const files = isSea() ? readAssets(`${folder}/`) : await readFolder(folder)
  return files
    .map(({ name, text }) => ({ name: name.slice(0, -ending.length), text }))
    .sort((left, right) => compareStrings(left.name, right.name))
}

function readAssets(prefix: string): readonly Template[] {
  const keys = getAssetKeys().filter((key) => key.startsWith(prefix))
  return keys.map((key) => ({ name: key.slice(prefix.length), text: getAsset(key, 'utf8') }))
}

async function readFolder(folder: string): Promise<readonly Template[]> {
  // Undefined in a plain bundle, which has neither embedded assets nor a checkout.
  const here: string | undefined = import.meta.dirname
  if (here === undefined) {
    const hint = 'Use the standalone executable or a source checkout.'
    throw new CliError('not-found', 'This build does not include the built-in templates', { hint })
  }
  const path = join(here, '../../..', folder)
  const names = await readdir(path)
  return await Promise.all(names.map(async (name) => ({ name, text: await readFile(join(path, name), 'utf8') })))
}

/** Removes the owner from `muster/NAME`, under which every coordinator publishes the built-in templates. */
export function templateName(reference: string): string {
  return reference.replace(/^muster\//, '')
}

/** Finds a template by name. @throws {CliError} not-found */
export function findTemplate<T extends { readonly name: string }>(
  all: readonly T[],
  name: string,
  kind: keyof typeof TEMPLATES,
): T {
  const found = all.find((one) => one.name === name)
  if (found !== undefined) return found
  const names = all.map((one) => one.name)
  throw new CliError('not-found', `There is no built-in ${kind} named "${printable(name)}"`, {
    hint: didYouMean(name, names) ?? `Run "muster ${kind} new" to list the templates.`,
  })
}
