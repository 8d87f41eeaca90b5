import { open } from 'node:fs/promises'
import { decodeConfigBytes, type Field, flag } from '@muster/runtime/config/config.ts'
import { ConfigError } from '@muster/runtime/config/config-error.ts'

const MAX_BYTES = 256 * 1024
const GROUP_AND_OTHER_BITS = 0o077

/**
 * The `check_permissions` setting: whether to refuse a credentials file that other users can read. `muster up` turns it
 * off for the files of the official clients, which accept any mode.
 */
export const checkPermissions: Field<boolean> = { decode: flag, default: true }

/** Reads a credentials file. @throws {ConfigError} unreadable; invalid - other users can read it, or it is too large */
export async function readCredentialsFile(path: string, mustBePrivate = true): Promise<string> {
  const file = await open(path, 'r').catch((cause: unknown) => {
    throw new ConfigError('unreadable', `Cannot read the credentials in ${path}`, {
      cause,
      hint: 'Check that the file exists and is owned by the user that runs the agent.',
    })
  })
  try {
    const { mode, size } = await file.stat()
    if (mustBePrivate && (mode & GROUP_AND_OTHER_BITS) !== 0) {
      throw new ConfigError('invalid', `Other users of this machine can read ${path}`, {
        hint: `Run: chmod 600 ${path}`,
      })
    }
    if (size > MAX_BYTES) throw new ConfigError('invalid', `${path} is ${size} bytes, but the limit is ${MAX_BYTES}`)
    return decodeConfigBytes(await file.readFile(), path)
  } finally {
    await file.close()
  }
}

/**
 * Reads the keys of one profile from an INI-style file with lines such as `apikey = …`, as written by cloud tools.
 * Error messages never quote the values.
 *
 * @param profile - the section to read. Defaults to `default`, or to the only one that has the keys
 * @throws {ConfigError} unreadable; invalid - other users can read it, or the profile is ambiguous; missing
 */
export async function readKeys<const K extends string>(
  path: string,
  requiredKeys: readonly K[],
  profile?: string,
): Promise<Readonly<Record<K, string>> & Readonly<Record<string, string | undefined>>> {
  return selectKeys(await readCredentialsFile(path), path, requiredKeys, profile)
}

/** Like `readKeys`, given the text of the file. */
export function selectKeys<const K extends string>(
  text: string,
  path: string,
  requiredKeys: readonly K[],
  profile?: string,
): Readonly<Record<K, string>> {
  const profiles = parseProfiles(text)
  const candidates = [...profiles].filter(([, keys]) => requiredKeys.some((key) => keys.has(key))).map(([name]) => name)
  const names = candidates.filter((name) => name !== '').join(', ') || '(none)'
  if (profile !== undefined && !profiles.has(profile)) {
    throw new ConfigError('missing', `${path} has no profile ${profile}`, { hint: `Its profiles are: ${names}.` })
  }
  // Guessing could create machines in the wrong account.
  if (profile === undefined && candidates.length > 1 && !candidates.includes('default')) {
    throw new ConfigError('invalid', `${path} has keys for several profiles: ${names}`, {
      hint: 'Remove all but one from the file, or name the one to use [default].',
    })
  }
  const keys = profiles.get(profile ?? (candidates.length > 1 ? 'default' : (candidates[0] ?? ''))) ?? new Map()
  const missing = requiredKeys.filter((name) => !keys.has(name))
  if (missing.length === 0) return Object.fromEntries(keys) as Record<K, string>
  throw new ConfigError('missing', `${path}: ${missing.join(' and ')} missing`, {
    hint: `The file must contain these lines: ${requiredKeys.map((name) => `${name} = …`).join(', ')}.`,
  })
}

/**
 * Parses `[NAME]` and `[profile NAME]` sections. Keys before the first section belong to the empty name.
 * A value may have quotes and a comment.
 */
export function parseProfiles(text: string): ReadonlyMap<string, ReadonlyMap<string, string>> {
  let keys = new Map<string, string>()
  const profiles = new Map([['', keys]])
  for (const line of text.split('\n').map((item) => item.trim())) {
    const section = /^\[([^\]]*)\]/
      .exec(line)?.[1]
      ?.trim()
      .replace(/^profile\s+/, '')
    if (section !== undefined) {
      keys = profiles.get(section) ?? new Map()
      profiles.set(section, keys)
    }
    const [, name, , value] = /^(\w+)\s*=\s*(["']?)(\S+?)\2(?:\s+[#;].*)?$/.exec(line) ?? []
    if (name !== undefined && value !== undefined) keys.set(name.toLowerCase(), value)
  }
  return profiles
}
