import { lstatSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ifAccessible } from '@muster/runtime/workstation/inspect-file.ts'
import type { Recipe } from '../recipe.ts'

/**
 * Makes the job get files of an installed package as they are.
 *
 * @param mount - the `name` of its folder in `sentPackages`
 * @param paths - relative to the folder that holds `location`
 */
export function sendInstalledFiles(
  recipe: Recipe,
  { name, location }: { readonly name: string; readonly location: string },
  paths: readonly string[],
  { mount, needsConsent }: { readonly mount: string; readonly needsConsent: boolean },
): void {
  const real = dirname(location)
  const sent = recipe.sentPackages.get(real) ?? { name: mount, only: [] }
  recipe.sentPackages.set(real, sent)
  if (needsConsent) recipe.readOutside.push({ real: location, reason: `no index has your copy of ${name}` })
  for (const path of paths) {
    sent.only.push(path)
    recipe.inputs.push(`${path} ${ifAccessible(() => lstatSync(join(real, path)).mtimeMs)} ${location}`)
  }
}
