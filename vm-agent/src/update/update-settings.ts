import { CHANNEL_PATTERN, DEFAULT_CHANNEL } from '@muster/protocol/wire/releases/release-manifest.ts'
import { type Field, type FieldDecoder, integer, oneOf } from '@muster/runtime/config/config.ts'
import { parseBaseUrl } from '@muster/runtime/http/base-url.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'

/** How the agent updates itself. */
export interface UpdateSettings {
  /** `check`: checks the channel and changes nothing. */
  readonly mode: 'on' | 'check' | 'off'
  readonly channel: string
  readonly freeze: Freeze
  /** Base URL of `channels/` and `sha256/`, without a trailing slash; undefined means the coordinator. */
  readonly url: string | undefined
  /** How long a new version has to prove that it works. */
  readonly trialMs: number
}

/** Whether updates are frozen: not at all, indefinitely, or until a time in epoch milliseconds. */
export type Freeze = 'no' | 'yes' | { readonly until: number }

const channel: FieldDecoder<string> = (value) =>
  new RegExp(CHANNEL_PATTERN).test(value)
    ? { value }
    : { problem: 'must be up to 32 lowercase letters, digits and dashes' }

const freeze: FieldDecoder<Freeze> = (value) => {
  if (/^(yes|on|true)$/i.test(value)) return { value: 'yes' }
  if (/^(no|off|false)$/i.test(value)) return { value: 'no' }
  const until = /^\d{4}-\d{2}-\d{2}(T\d{2}:\d{2}(:\d{2})?Z)?$/.test(value) ? Date.parse(value) : Number.NaN
  return Number.isNaN(until) ? { problem: 'must be yes, no, or a date such as 2026-12-24 (UTC)' } : { value: { until } }
}

const address: FieldDecoder<string> = (value) => {
  if (parseBaseUrl(value) === undefined) return { problem: 'must be a URL such as https://mirror.example.org/muster' }
  return { value: value.replace(/\/+$/, '') }
}

/** Maximum trial duration in seconds. The launcher ends a trial at 900. */
const MAX_TRIAL_SECONDS = 800
const NEVER: Freeze = 'no'

/** The keys of `agent.conf`. */
export const UPDATE_FIELDS = {
  update: { decode: oneOf('on', 'check', 'off'), default: 'on' },
  update_channel: { decode: channel, default: DEFAULT_CHANNEL },
  update_freeze: { decode: freeze, default: NEVER },
  update_url: { decode: address, default: '' },
  update_trial_seconds: { decode: integer(5, MAX_TRIAL_SECONDS), default: 300 },
} as const satisfies Readonly<Record<string, Field<unknown>>>

/** The keys as they were read. */
export interface UpdateKeys {
  readonly update: 'on' | 'check' | 'off'
  readonly update_channel: string
  readonly update_freeze: Freeze
  readonly update_url: string
  readonly update_trial_seconds: number
}

export function updateSettingsOf(keys: UpdateKeys): UpdateSettings {
  return {
    mode: keys.update,
    channel: keys.update_channel,
    freeze: keys.update_freeze,
    url: keys.update_url === '' ? undefined : keys.update_url,
    trialMs: keys.update_trial_seconds * 1000,
  }
}

/** Returns why updates are currently blocked; undefined if they are allowed. */
export function blockedReason({ mode, freeze }: UpdateSettings, now: number): string | undefined {
  if (mode !== 'on') return `not installed because "update = ${mode}" is set`
  if (freeze === 'yes') return 'updates are frozen: "update_freeze = yes" is set'
  if (freeze === 'no' || now >= freeze.until) return undefined
  return `updates are frozen until ${isoTime(freeze.until)}`
}
