import { ConfigError } from '@muster/runtime/config/config-error.ts'
import { recordOf, stringOf } from '../settings/client-files.ts'

type Mapping = Readonly<Record<string, unknown>>

/** The parsed files that openstacksdk combines. A missing one is empty. */
export interface CloudsFiles {
  readonly clouds: Mapping
  /** `secure.yaml`, which is merged into `clouds.yaml`. */
  readonly secure: Mapping
  /** `clouds-public.yaml`, whose entries provide the defaults that `profile` refers to. */
  readonly profiles: Mapping
}

/** The names of the entries. */
export function cloudNames({ clouds, secure }: Omit<CloudsFiles, 'profiles'>): readonly string[] {
  return Object.keys({ ...recordOf(clouds['clouds']), ...recordOf(secure['clouds']) })
}

/**
 * Resolves one entry to the `OS_*` variables that mean the same.
 *
 * @param choice - the entry defaults to the only one, and the region to the entry's first
 * @param path - used in error messages
 * @throws {ConfigError} invalid
 */
export function resolveCloud(
  files: CloudsFiles,
  choice: { readonly cloud?: string | undefined; readonly region?: string | undefined },
  path: string,
): Readonly<Record<string, string>> {
  const names = cloudNames(files)
  const name = choice.cloud ?? (names.length === 1 ? names[0] : undefined)
  if (name === undefined || !names.includes(name)) {
    throw new ConfigError('invalid', `${path} has no cloud ${name ?? 'to use by default'}`, {
      hint: names.length === 0 ? 'It must be a clouds.yaml or openrc file.' : `Choose one of: ${names.join(', ')}.`,
    })
  }
  const entryIn = (file: Mapping) => recordOf(recordOf(file['clouds'])[name])
  const own = merge(entryIn(files.clouds), entryIn(files.secure))
  const profileName = stringOf(own['profile'] ?? own['cloud'])
  const profile = recordOf(recordOf(files.profiles['public-clouds'])[profileName ?? ''])
  const regions = [...regionsOf(merge({}, own)), ...regionsOf(merge({}, profile))]
  const regionName = choice.region ?? stringOf(regions[0]?.['name'])
  const regionValues = recordOf(regions.find((region) => region['name'] === regionName)?.['values'])
  const entry = merge(merge(merge({}, profile), own), { ...regionValues, region_name: regionName })
  const values = { ...entry, ...recordOf(entry['auth']) }
  const authUrl = stringOf(values['auth_url'])
  if (authUrl === undefined && profileName !== undefined) {
    throw new ConfigError('invalid', `${path}: the profile ${profileName} is not in a clouds-public.yaml`, {
      hint: `Muster does not have openstacksdk's built-in profiles. Add the cloud's auth_url under "auth" in ${name}.`,
    })
  }
  const expanded = authUrl?.replaceAll(/\{(\w+)\}/g, (whole, key: string) => stringOf(values[key]) ?? whole)
  return Object.fromEntries(
    Object.entries({ ...values, auth_url: expanded }).flatMap(([key, value]) =>
      typeof value === 'string' ? [[`OS_${key.toUpperCase()}`, value]] : [],
    ),
  )
}

/** Merges `auth` key by key, and replaces everything else. Dashes in keys mean underscores. */
function merge(base: Mapping, overrides: Mapping): Mapping {
  const normalize = (mapping: unknown) =>
    Object.fromEntries(Object.entries(recordOf(mapping)).map(([key, value]) => [key.replaceAll('-', '_'), value]))
  const auth = { ...normalize(base['auth']), ...normalize(overrides['auth']) }
  return { ...normalize(base), ...normalize(overrides), auth }
}

/** A list of regions takes precedence over `region_name`. */
function regionsOf(entry: Mapping): readonly Mapping[] {
  const listed = entry['regions'] ?? entry['region_name']
  const regions: readonly unknown[] = Array.isArray(listed) ? listed : (stringOf(listed)?.split(',') ?? [])
  return regions.map((region) => (typeof region === 'string' ? { name: region } : recordOf(region)))
}
