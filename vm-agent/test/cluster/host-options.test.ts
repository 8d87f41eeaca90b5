import { decodeJoinText } from '@muster/contexts/join/join-section.ts'
import { expect, test } from 'vitest'
import { hostOptionsOf } from '../../src/cluster/open-mesh-session.ts'

const PEER = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA'

test.each([
  ['127.1.0.2', '127.0.0.1', '127.0.0.1', false],
  ['127.1.0.2', '10.0.0.1', '0.0.0.0', true],
  ['10.0.0.2', '127.0.0.1', '0.0.0.0', true],
])('a machine at %s with an issuer at %s listens on %s', (own, issuer, listen, isMulticastEnabled) => {
  const peers = `owner=${'A'.repeat(43)}\nissuer=${PEER}\naddresses=/ip4/${issuer}/tcp/4002`
  const { settings } = decodeJoinText(`[muster]\ncluster=demo\n${peers}\ntoken=${'a'.repeat(20)}\n`)
  expect(settings && hostOptionsOf(settings, own)).toMatchObject({
    listen: [`/ip4/${listen}/tcp/0`],
    isMulticastEnabled,
  })
})
