import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { canBuildTrees, canUseConda } from '../capabilities.ts'
import { INSTALL_LIMIT_MS, listAwsResources, type Moto, queryAws, startMoto } from '../clouds/drivers/moto.ts'
import { outputOf, PROJECT_ROOT, type RunningProgram, startProgram } from '../program.ts'
import { until } from '../until.ts'
import { startAwsAccount } from './aws-account.ts'

/* moto boots nothing, so `up` gets as far as waiting for ssh. Its Elastic IPs are loopback addresses. */

const REGION = 'us-east-1'
const DEBIAN = [
  { ami_id: 'ami-0de01', architecture: 'x86_64', name: 'debian-13-amd64-20251006-2257' },
  { ami_id: 'ami-0de02', architecture: 'arm64', name: 'debian-13-arm64-20251006-2257' },
].map((image) => ({ ...image, owner_id: '136693071363', public: true, root_device_type: 'ebs' }))

describe.skipIf(!canBuildTrees() || !canUseConda())('muster up on AWS, played by moto', { timeout: 900_000 }, () => {
  const stack = new AsyncDisposableStack()
  const actions = new Set<string>()
  let moto: Moto
  let home: string
  let doomed: { readonly program: RunningProgram; readonly action: string } | undefined

  beforeAll(async () => {
    home = stack.adopt(mkdtempSync(join(tmpdir(), 'muster-aws-')), (path) => rmSync(path, { recursive: true }))
    moto = stack.adopt(await startMoto({ folder: home, images: DEBIAN }), async ({ stop }) => void (await stop()))
    const { endpoint, stop } = await startAwsAccount(moto.endpoint, {
      soldOut: 't3a.micro',
      onAction(action) {
        actions.add(action)
        if (action === doomed?.action) doomed.program.child.kill('SIGKILL')
      },
    })
    stack.defer(stop)
    for (const folder of ['.aws', 'programs']) mkdirSync(join(home, folder))
    writeFileSync(join(home, '.aws/config'), `[default]\nregion = ${REGION}\nendpoint_url = ${endpoint}\n`)
    writeFileSync(join(home, '.aws/credentials'), '[default]\naws_access_key_id = a\naws_secret_access_key = b\n')
    // They are never uploaded, so any executable will do.
    for (const name of ['muster-agent', 'muster-cloud-agent', 'muster-coordinator'])
      symlinkSync('/bin/true', join(home, 'programs', name))
  }, INSTALL_LIMIT_MS)
  afterAll(() => stack.disposeAsync())

  function muster(command: string): RunningProgram {
    const variables = [
      `HOME=${home}`,
      'PATH=/usr/bin:/bin',
      'USER=ada',
      `MUSTER_PROGRAMS=${home}/programs`,
      `NODE_COMPILE_CACHE=${PROJECT_ROOT}/.cache/node`,
    ]
    const main = [process.execPath, join(PROJECT_ROOT, 'cli/src/main.ts')]
    return startProgram('env', ['-i', ...variables, ...main, ...command.split(' ')], { cwd: home })
  }

  async function killAfter(action: string, command: string): Promise<void> {
    doomed = { action, program: muster(command) }
    const { signal, stderr } = await doomed.program.ended
    expect(signal, stderr).toBe('SIGKILL')
  }

  test('the plan has every charge, and its maximum covers the fallback flavors', async () => {
    const plan = JSON.parse(await outputOf(muster('up --dry-run --max-workers 10 --json')))
    const address = 0.005
    const disk = (sizeGiB: number) => (sizeGiB * 0.08) / 730
    // Two addresses, two root disks, the gateway's state and /home. All of moto's images have 15 GiB.
    const fixed = 2 * address + disk(15 + 20 + 2 + 50)
    expect(plan.prices[0].amount).toBeCloseTo(fixed + 0.0094 + 0.0188, 6)
    expect(plan.ceiling.prices[0].amount).toBeCloseTo(fixed + 0.0188 + 0.0208 + 10 * (0.1728 + address + disk(20)), 6)
    expect(plan.problems).toMatchObject([
      { severity: 'warning', message: expect.stringMatching(/32 CPUs.*8 to run a job, and 44 with all workers/) },
    ])
  })

  test('a missing GPU quota is found before anything is created', async () => {
    const { stderr } = await muster('up --yes --gpus 1').ended
    expect(stderr).toContain('g4dn.xlarge')
    expect(stderr).toMatch(/error.*The quota for G instances is 0 CPUs.*\n.*--quota-code L-DB2E81BA/)
    expect([...actions].filter((action) => !/^(Describe|Get|List)/.test(action))).toEqual([])
  })

  test('up and down carry on after kill -9, duplicate nothing, and leave nothing', async () => {
    const account = { home, endpoint: moto.endpoint, region: REGION }
    const before = await listAwsResources(account)
    for (const action of ['CreateVpc', 'AllocateAddress', 'CreateVolume', 'RunInstances', 'AssociateAddress'])
      await killAfter(action, 'up --yes')
    const waiting = muster('up --yes')
    await until('up to wait for the gateway', () => waiting.stderr().includes('Waiting for the gateway') || undefined)
    expect((await waiting.stop('SIGINT')).stderr).toContain('"muster down lab" removes it')
    const during = await listAwsResources(account)
    expect(during.vpcs).toHaveLength(before.vpcs.length + 1)
    // The volumes are the root disk and the state volume.
    expect([during.addresses.length, during.roles.length, during.volumes.length]).toEqual([1, 1, 2])
    const query = 'Reservations[].Instances[].[InstanceType, ImageId, State.Name, PublicIpAddress]'
    expect(await queryAws(account, 'ec2 describe-instances', query)).toEqual([
      ['t3.micro', 'ami-0de01', 'running', await queryAws(account, 'ec2 describe-addresses', 'Addresses[0].PublicIp')],
    ])

    for (const action of ['TerminateInstances', 'DeleteRole', 'DetachInternetGateway'])
      await killAfter(action, 'down --yes')
    await outputOf(muster('down --yes'))
    expect(await listAwsResources(account)).toEqual(before)

    const guide = readFileSync(join(PROJECT_ROOT, 'docs/guides/clouds/ec2.md'), 'utf8')
    const permissions = [...actions].filter((action) => !/^(Describe|GetCallerIdentity)/.test(action))
    expect(permissions.filter((action) => !guide.includes(`\`${action}\``))).toEqual([])
  })
})
