import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { GATEWAY_METHODS } from '@muster/clouds/cloud/gateway-setup.ts'
import { AGENTS } from '@muster/coordinator/http/router.ts'
import type { Endpoint } from '@muster/protocol/api/endpoint.ts'
import { declaredFormats, type StoredFormat } from '@muster/protocol/stored/stored-format.ts'
import { ALL_SERVER_METHODS } from '@muster/protocol/wire/hosts/server.ts'
import type { TSchema } from 'typebox'
import type { Schema } from './compare-schemas.ts'
import { MESSAGES, STATEMENTS } from './messages.ts'

/** The schemas of one version of Muster, by name. */
export interface Schemas {
  /** The declared formats, except for caches. */
  readonly stored: Readonly<Record<string, Schema>>
  readonly statements: Readonly<Record<string, Schema>>
  /** Messages whose receiver ignores unknown fields. */
  readonly messages: Readonly<Record<string, Schema>>
  /** The bodies and queries of the API, in which the coordinator refuses unknown fields. */
  readonly requests: Readonly<Record<string, Schema>>
}

const ROOT = join(import.meta.dirname, '../../..')
const DECLARES_FORMAT = /\b(?:storedFormat|defineEntry|defineEntries)\(/

/** Loads every module that declares a stored format, and returns those formats that are not caches. */
export async function loadStoredFormats(): Promise<readonly StoredFormat[]> {
  for (const file of globSync(['*/src/**/*.ts', 'coordinator/web/src/**/*.ts'], { cwd: ROOT })) {
    if (DECLARES_FORMAT.test(readFileSync(join(ROOT, file), 'utf8'))) await import(join(ROOT, file))
  }
  return declaredFormats().filter(({ name, recovery }) => recovery !== undefined && !name.startsWith('test/'))
}

/** Collects the schemas of this checkout. */
export async function collectSchemas(): Promise<Schemas> {
  const stored = Object.fromEntries((await loadStoredFormats()).map(({ name, schema }) => [name, schema]))
  const messages: Record<string, TSchema> = { ...MESSAGES }
  const requests: Record<string, TSchema> = {}
  for (const [peer, methods] of Object.entries({ gateway: GATEWAY_METHODS, server: ALL_SERVER_METHODS })) {
    for (const [name, { request, response }] of Object.entries(methods)) {
      messages[`${peer} ${name} request`] = request
      messages[`${peer} ${name} response`] = response
    }
  }
  for (const { route, auth, query, body, response } of await loadEndpoints()) {
    const inputs = AGENTS.includes(auth) ? messages : requests
    inputs[`${route} query`] = query ?? { type: 'object' }
    if (body !== undefined) inputs[`${route} body`] = body
    if (response !== undefined) messages[`${route} response`] = response
  }
  const isProse = (key: string, value: unknown) => key === 'description' && typeof value === 'string'
  const all = { stored, statements: STATEMENTS, messages, requests }
  return JSON.parse(JSON.stringify(all, (key, value) => (isProse(key, value) ? undefined : value)))
}

async function loadEndpoints(): Promise<readonly Endpoint[]> {
  const endpoints: Endpoint[] = []
  for (const file of globSync(join(ROOT, 'protocol/src/api/endpoints/*.ts')).toSorted()) {
    const exported: Readonly<Record<string, Readonly<Record<string, Endpoint>>>> = await import(file)
    for (const [name, table] of Object.entries(exported)) {
      if (name.endsWith('_ENDPOINTS')) endpoints.push(...Object.values(table))
    }
  }
  return endpoints
}
