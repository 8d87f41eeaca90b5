import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { build } from 'esbuild'
import { generateSource } from 'oazapfts'

/** The scopes that `exerciseGeneratedClient` needs. */
export const CLIENT_SCOPES = ['account:read', 'contexts:read', 'contexts:write', 'clusters:read'] as const

/**
 * Generates a client from a running coordinator's OpenAPI document with oazapfts. The client creates a context from the
 * document's own example, then reads, changes and deletes it.
 *
 * @throws {AssertionError} if a response is not the expected one
 */
export async function exerciseGeneratedClient({
  url,
  token,
}: {
  readonly url: string
  readonly token: string
}): Promise<void> {
  const document = JSON.parse(await (await fetch(`${url}/openapi.json`)).text())
  const newContext = { ...document.components.schemas.NewContext.examples[0], name: `generated-${randomUUID()}` }
  const client = await importSource(await generateSource(document, { argumentStyle: 'object' }))
  // The public URL in `servers` may be that of a proxy.
  client.defaults.baseUrl = url
  assert.equal((await client.getMetadata()).data.version, document.info.version)
  assert.equal((await client.listContexts({})).data.code, 'not-signed-in')

  client.defaults.headers = { authorization: `Bearer ${token}` }
  assert.equal((await client.getCurrentSession()).status, 200)
  assert.ok(Array.isArray((await client.listClusters({ limit: 5 })).data.items))

  const created = await client.createContext({ newContext, idempotencyKey: randomUUID() })
  assert.equal(created.status, 201, JSON.stringify(created.data))
  const { id } = created.data
  assert.equal((await client.getContextVersion({ id, version: 1 })).data.body, newContext.body)
  assert.equal((await client.listContexts({ name: newContext.name })).data.items[0].id, id)

  const contextChange = { description: 'Changed by a generated client' }
  const changed = await client.updateContext({ id, contextChange, ifMatch: created.headers.get('etag') })
  assert.equal(changed.data.description, contextChange.description)
  assert.equal((await client.deleteContext({ id, ifMatch: changed.headers.get('etag') })).status, 204)
  assert.equal((await client.getContext({ id })).data.code, 'not-found')
}

async function importSource(contents: string) {
  const stdin = { contents, loader: 'ts', resolveDir: import.meta.dirname } as const
  const { outputFiles } = await build({ stdin, bundle: true, format: 'esm', write: false })
  // The fragment makes each client a module of its own, with its own defaults.
  return import(`data:text/javascript,${encodeURIComponent(outputFiles[0]?.text ?? '')}#${randomUUID()}`)
}
