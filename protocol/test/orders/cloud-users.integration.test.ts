import { expect, test } from 'vitest'
import { createApiClient } from '../../src/api/client.ts'
import { decodeBase64url } from '../../src/encoding/bytes.ts'
import { readCloudUsers, renewCloudUsers, shareCloud } from '../../src/orders/cloud-users.ts'
import { readStatement } from '../../src/orders/statement.ts'
import { CloudAccess, type StoredCloudAccess } from '../../src/wire/clusters/cloud-access.ts'
import { sendJson, startServer } from '../api/http-server.ts'
import { ACCOUNT, openLaptop } from './parties.ts'

const CLOUD = `cld_${'1'.repeat(26)}`
const userOf = (account: string) => ({ account, allowance: {} })

test('a list from before a restore readmits nobody until the owner signs it', async () => {
  let stored: StoredCloudAccess = { version: 0 }
  const signed: string[][] = []
  await using server = await startServer(({ method, url, body }, response) => {
    if (method === 'PUT' && url.includes('/access')) {
      const { value } = readStatement('cloud-access', CloudAccess, decodeBase64url(JSON.parse(body).statement))
      signed.push([String(value.version), ...value.users.map(({ account }) => account)])
    }
    if (method === 'PUT') response.writeHead(204).end()
    else sendJson(response, 200, url.includes('/access') ? stored : { version: 0, statements: [] })
  })
  const client = await openLaptop(createApiClient(server.options()))
  await client.synchronize()
  const list = { accountId: ACCOUNT, cloudId: CLOUD, version: 3, users: [userOf('carol')] }
  stored = { version: 3, statement: client.signAccess(list) }
  expect(await readCloudUsers(client, CLOUD)).toMatchObject({ users: [userOf('carol')], void: [] })

  // The cloud agent reports that it has seen four more versions.
  stored = { ...stored, version: 7 }
  expect(await readCloudUsers(client, CLOUD)).toMatchObject({ users: [], void: [userOf('carol')] })
  await expect(shareCloud(client, CLOUD, 'bob', () => ({}))).rejects.toThrow('signed again first')
  await renewCloudUsers(client, CLOUD, () => true)
  expect(signed).toEqual([['8', 'carol']])
})
