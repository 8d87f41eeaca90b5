import { EXAMPLES } from '@muster/coordinator/http/openapi/examples.ts'
import type { ApiDocument } from '@muster/coordinator/http/openapi/refine-document.ts'
import { createConfig, lintFromString } from '@redocly/openapi-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { signUp } from '../running/account.ts'
import { type Coordinator, startCoordinator } from '../running/coordinator.ts'
import { CLIENT_SCOPES, exerciseGeneratedClient } from './generated-client.ts'

let coordinator: Coordinator
let source: string

beforeAll(async () => {
  coordinator = await startCoordinator({ hasMesh: false })
  source = await (await fetch(`${coordinator.url}/openapi.json`)).text()
})
afterAll(() => coordinator.stop())

test('the document passes Redocly’s recommended rules without a warning, and its examples match their schemas', async () => {
  const config = await createConfig({
    extends: ['recommended'],
    rules: { 'no-invalid-schema-examples': 'error', 'operation-tag-defined': 'error' },
  })
  const problems = await lintFromString({ source, config })
  expect(problems.map(({ ruleId, message, location }) => `${ruleId} at ${location[0]?.pointer}: ${message}`)).toEqual(
    [],
  )
})

test('the document names its server and its schemas, and uses every example', () => {
  const document: ApiDocument = JSON.parse(source)
  const { schemas } = document.components
  expect(document).toMatchObject({ servers: [{ url: coordinator.url }] })
  expect(schemas['ClusterPage']?.properties?.['items']?.items).toEqual({ $ref: '#/components/schemas/Cluster' })
  expect(schemas['ServiceKind']?.enum).toEqual(['singleton', 'per-cloud', 'scalable'])
  expect(Object.keys(EXAMPLES).filter((name) => schemas[name]?.examples === undefined)).toEqual([])
})

test('a client generated from the document works', async () => {
  const { api } = await signUp(coordinator.url)
  const { token } = await api.accounts.createToken({ name: 'generated', scopes: [...CLIENT_SCOPES], expiresInDays: 1 })
  await exerciseGeneratedClient({ url: coordinator.url, token })
})
