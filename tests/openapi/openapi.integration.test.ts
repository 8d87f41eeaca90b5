import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { EXAMPLES } from '@muster/coordinator/http/openapi/examples.ts'
import type { ApiDocument } from '@muster/coordinator/http/openapi/refine-document.ts'
import { createConfig, lintFromString } from '@redocly/openapi-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { outputOf, startProgram } from '../program.ts'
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

test('the document passes Redocly’s recommended rules without a warning, and its examples match their schemas', {
  tags: ['slow'],
}, async () => {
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

test('a client generated from the document works', { tags: ['slow'] }, async () => {
  const { api } = await signUp(coordinator.url)
  const { token } = await api.accounts.createToken({ name: 'generated', scopes: [...CLIENT_SCOPES], expiresInDays: 1 })
  await exerciseGeneratedClient({ url: coordinator.url, token })
})

test('the document marks a header as required if the operation fails without it', () => {
  const { paths }: ApiDocument = JSON.parse(source)
  const required = (path: string, method: string) =>
    Object.fromEntries(paths[`/api/v2/${path}`]?.[method]?.parameters?.map((one) => [one.name, one.required]) ?? [])
  expect(required('contexts/{id}/versions', 'post')).toMatchObject({ 'if-match': true, 'idempotency-key': true })
  expect(required('machines/{id}', 'delete')).toMatchObject({ 'if-match': false })
})

test('the curl example of the reference works as printed', { tags: ['curl', 'jq'] }, async () => {
  const page = readFileSync(join(import.meta.dirname, '../../docs/reference/api.md'), 'utf8')
  const section = page.split(/^## /m).find((text) => text.startsWith('Publish a context')) ?? ''
  const script = Array.from(section.matchAll(/^```sh\n(.*?)^```/gms), ([, block]) => block).join('')
  const { api } = await signUp(coordinator.url, 'publisher')
  const { token } = await api.accounts.createToken({
    name: 'publisher',
    scopes: ['contexts:read', 'contexts:write'],
    expiresInDays: 1,
  })
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-curl-'))
  const env = { MUSTER_SERVER: coordinator.url, MUSTER_TOKEN: token, no_proxy: '*' }
  await outputOf(startProgram('sh', ['-ec', script], { cwd: folder.path, env }))

  const { id } = JSON.parse(readFileSync(join(folder.path, 'context.json'), 'utf8'))
  expect(await api.market.get(id)).toMatchObject({ summary: 'A web server', versions: [1] })
  expect((await api.contexts.version(id, 2)).body).toContain('certbot')
})
