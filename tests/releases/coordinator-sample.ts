import { hash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { VolumeTags } from '@muster/clouds/cloud/volumes.ts'
import type { ClientRecord } from '@muster/protocol/orders/client.ts'

/** The passwords of the samples' accounts, and the passphrase of their sealed context. */
export const SAMPLE_PASSWORD = 'a throwaway password'

/** The text of the samples' sealed context. */
export const SEALED_TEXT = '#cloud-config\nwrite_files:\n  - { path: /etc/license, content: throwaway }\n'

/** `users.json` of a sample: what the coordinator's users and agents had when it was recorded. All keys are throwaway. */
export interface SampleUsers {
  /** Epoch milliseconds. */
  readonly recordedAt: number
  /** The session of `ada`, who is the operator, and owns everything. */
  readonly cookie: string
  readonly token: string
  /** The keys of her CLI. */
  readonly client: ClientRecord
  /** The session of `bob`, with whom she shares. */
  readonly guestCookie: string
  readonly machineToken: string
  /** Of the agent of the cloud `meadow`. */
  readonly cloudToken: string
}

/** A line of `responses.jsonl`: what the release responded to a GET request just before it was stopped. */
export interface SampleResponse {
  readonly login: 'ada' | 'bob'
  readonly path: string
  readonly body: unknown
}

/** `gateway.json` of a sample. */
export interface SampleGateway {
  readonly id: string
  readonly volume: VolumeTags
  /** Its ports on an address that it shares with others. */
  readonly ports: unknown
  /** As the CLI stores it: encrypted to the keys in `users.json`. */
  readonly backup: string
}

/** The SHA-256 of each migration in a checkout, by file name. */
export async function hashMigrations(checkout: string): Promise<Readonly<Record<string, string>>> {
  const folder = join(checkout, 'coordinator/src/store/migrations')
  const hashes: Record<string, string> = {}
  for (const name of await readdir(folder)) hashes[name] = hash('sha256', await readFile(join(folder, name)))
  return hashes
}
