import { readFile, realpath, stat } from 'node:fs/promises'
import { resolve } from 'node:path'
import { isSea } from 'node:sea'
import { decodeText } from '@muster/protocol/encoding/text.ts'
import type { Settings } from './agent-config.ts'
import { ImageError } from './image-error.ts'
import { digestOf } from './image-tree.ts'
import { FULL_SCREEN_TERMINAL } from './layout.ts'

/** Agent settings from the command line. */
export interface SettingFlags {
  readonly coordinator?: string | undefined
  readonly console?: string | undefined
  readonly coordinatorPrompt?: boolean | undefined
}

const MAX_KEYS_BYTES = 64 * 1024
/** 32 bytes as base64url. */
const KEY = /^[A-Za-z0-9_-]{43}$/

/** Settings for `agent.conf`. @throws {ImageError} bad-option */
export function settingsOf({ coordinator, console, coordinatorPrompt }: SettingFlags): Settings {
  return {
    ...(coordinator === undefined ? {} : { coordinator: coordinatorUrl(coordinator) }),
    ...(console === undefined ? {} : { console: FULL_SCREEN_TERMINAL, console_mode: 'screen' }),
    ...(coordinatorPrompt === true ? { coordinator_prompt: 'on' } : {}),
  }
}

function coordinatorUrl(text: string): string {
  const url = URL.parse(text)
  const isUsable = url !== null && /^https?:$/.test(url.protocol) && `${url.username}${url.search}${url.hash}` === ''
  if (isUsable && !/\s/.test(text)) return text.replace(/\/+$/, '')
  throw new ImageError('bad-option', '--coordinator must be a URL such as https://muster.example.org', {
    hint: "Use the coordinator's public URL.",
  })
}

/** Returns the executable to install: the given one, or the running one. @throws {ImageError} no-agent */
export async function agentToInstall(
  given: string | undefined,
): Promise<{ readonly file: string; readonly sha256: string }> {
  if (given === undefined && !isSea()) {
    throw new ImageError(
      'no-agent',
      'This agent is running from a source checkout, so there is no executable to install',
      {
        hint: 'Build one with "npm run build:bin" and pass --agent dist/muster-agent.',
      },
    )
  }
  const file = resolve(given ?? process.execPath)
  try {
    if (!(await stat(file)).isFile()) throw noFile(file, undefined)
    return { file, sha256: digestOf(await realpath(file)) }
  } catch (cause) {
    throw cause instanceof ImageError ? cause : noFile(file, cause)
  }
}

function noFile(file: string, cause: unknown): ImageError {
  return new ImageError('no-agent', `${file} is not a readable file`, {
    cause,
    hint: 'Pass the agent executable with --agent FILE.',
  })
}

/** Reads and validates the content for `release.keys`. @throws {ImageError} bad-option */
export async function readReleaseKeys(path: string | undefined): Promise<Uint8Array | undefined> {
  if (path === undefined) return undefined
  const bytes = await readFile(path).catch((cause: unknown) => {
    throw new ImageError('bad-option', `--release-key: ${path} cannot be read`, {
      cause,
      hint: 'Pass a file with the public key printed by "npm run release -- keygen".',
    })
  })
  const text = decodeText(bytes, `--release-key: ${path}`)
  const lines = text.split('\n').map((line) => line.trim())
  const keys = lines.filter((line) => line !== '' && !line.startsWith('#'))
  if (bytes.length <= MAX_KEYS_BYTES && keys.length > 0 && keys.every((key) => KEY.test(key)))
    return new TextEncoder().encode(text)
  throw new ImageError('bad-option', `--release-key: ${path} is not a list of public keys`, {
    hint: 'Expected one Ed25519 public key per line (43 base64url characters). Lines starting with # are comments.',
  })
}
