import { expect, test } from 'vitest'
import { listGatewayEndpoints } from '../../src/assignments/machine-setup.ts'

test.each([
  ['https://198.51.100.7:8443', ['198.51.100.7:22']],
  ['http://127.0.0.1:8080', []],
  ['https://muster.example.org', []],
])("a gateway's ssh is at its public and its own addresses, and at that of %s", (url, more) => {
  const endpoints = listGatewayEndpoints({ address: '192.0.2.1', port: 2222 }, ['10.0.0.2'], url)
  expect(endpoints.map(({ address, port }) => `${address}:${port}`)).toEqual(['192.0.2.1:2222', '10.0.0.2:22', ...more])
})
