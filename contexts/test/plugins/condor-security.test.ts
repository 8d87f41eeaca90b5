import { expect, test } from 'vitest'
import { planContext } from '../../src/plan/plan-context.ts'
import { decodeContext } from '../../src/userdata/decode.ts'

const os = { id: 'debian', version: '13', name: 'Debian' }
const facts = {
  hostname: 'vm',
  fqdn: 'vm',
  address: '10.0.0.2',
  architecture: 'x64',
  cpus: 3,
  memoryMiB: 1000,
  os,
  metadata: { publicKeys: [] },
}

function planOf(options: string) {
  const text = `[amiconfig]\nplugins=condor\n[condor]\nsecret=0123456789abcdef\n${options}`
  const resources = planContext(decodeContext(text), facts).plan?.resources ?? []
  const files = resources.flatMap((one) =>
    one.kind === 'file' && one.content instanceof Uint8Array ? [one.content] : [],
  )
  const commands = resources.flatMap((one) => (one.kind === 'command' ? one.argv : []))
  return { config: files.map((content) => new TextDecoder().decode(content)).join(''), commands: commands.join(' ') }
}

test.each(['role=head', 'head=10.0.0.1'])('reading needs authentication with %s', (role) => {
  const { config } = planOf(role)
  expect(config).toMatch(/^SEC_READ_AUTHENTICATION = REQUIRED$/m)
  expect(config).toMatch(/^SEC_READ_AUTHENTICATION_METHODS = FS, PASSWORD$/m)
})

test.each([
  ['', 3],
  ['extra_vars=NUM_CPUS=8', 8],
])('each job slot of a worker has an account of its own %s', (more, slots) => {
  const { config, commands } = planOf(`head=10.0.0.1\n${more}`)
  expect(new Set(config.match(/(?<=^SLOT1_\d+_USER = ).*/gm)).size).toBe(slots)
  expect(commands).toContain(`$(seq ${slots})`)
})
