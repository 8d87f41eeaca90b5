import type { ContextVersionInfo } from '@muster/protocol/wire/contexts/contexts.ts'

/** Returns the numbers of the unsealed versions, oldest first. */
export function plainVersions(versions: readonly ContextVersionInfo[]): readonly number[] {
  return versions
    .filter((version) => version.format === 'plain')
    .map((version) => version.version)
    .toSorted((a, b) => a - b)
}
