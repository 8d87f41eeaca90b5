import { expect, test } from 'vitest'
import { decodeClusterFile } from '../../src/definition/parse-definition.ts'
import { replaceLostMachine } from '../../src/planning/singletons.ts'

const decode = (service: string) =>
  decodeClusterFile(
    `apiVersion: muster/v1\nkind: Cluster\nmetadata: { name: lab }\nclouds: [{ agent: a }, { agent: b }]\nservices:\n  - { name: head, ${service} }\n`,
  )
const at = (mount: string) => `type: fixed, volumes: [{ name: data, sizeGiB: 1, mount: "${mount}" }]`
const backedUp = (name: string, repository: string) =>
  `{ name: ${name}, sizeGiB: 1, backup: { repository: "${repository}" } }`

test.each([
  [`type: fixed, volumes: [${backedUp('a', 'https://key:secret@s3.test/b')}]`, 'S3 bucket'],
  [`type: fixed, volumes: [${backedUp('a', 'https://s3.test/$(id)')}]`, 'S3 bucket'],
  [`type: fixed, placement: perCloud, volumes: [${backedUp('a', 'https://s3.test/b')}]`, 'cannot have backups'],
  [
    `type: fixed, volumes: [${backedUp('a', 'https://s3.test/b')}, ${backedUp('b', 'https://s3.test/b/data')}]`,
    'repository of the volume a',
  ],
  ['type: scalable, volumes: [{ name: data, sizeGiB: 1 }]', 'A scalable service cannot have "volumes"'],
  ['type: fixed, count: 2, volumes: [{ name: data, sizeGiB: 1 }]', 'exactly one machine'],
  ['type: fixed, volumes: [{ name: data }]', 'sizeGiB is missing'],
  ['type: fixed, volumes: [{ name: data, sizeGiB: 1 }, { name: data, sizeGiB: 2 }]', 'Two volumes have this name'],
  ['type: fixed, volumes: [{ name: a, use: old.data }, { name: b, use: old.data }]', 'old.data is used twice'],
  [
    'type: fixed, volumes: [{ name: a, sizeGiB: 1 }, { name: b, sizeGiB: 1, mount: /srv/a/b }]',
    'overlaps with the volume a',
  ],
  [at('/var'), 'system folder'],
  [at('/etc/app'), 'system folder /etc'],
  [at('/home/alice'), 'below /home'],
  [at('/home'), 'below /home'],
  [at('/srv/a*(rw)'), 'can contain only'],
  [at('/my data'), 'can contain only'],
])('%s is refused with its position', (service, message) => {
  expect(decode(service).diagnostics).toMatchObject([
    { message: expect.stringContaining(message), span: { start: { line: 6 } } },
  ])
})

test('a service with volumes cannot be replaced in another cloud', () => {
  const { cluster: definition = { services: [] } } = decode(at('/var/lib/postgresql'))
  const machines = ['a', 'b'].map((cloud) => ({
    service: 'head',
    cloud,
    count: cloud === 'a' ? 1 : 0,
    flavor: 'f',
    image: 'i',
  }))
  expect(() => replaceLostMachine({ revision: 1, definition, machines }, { service: 'head' })).toThrow('has volumes')
})
