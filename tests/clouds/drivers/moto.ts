import { writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { decodeSettings } from '@muster/clouds/drivers/driver.ts'
import { connectAws, elementTexts } from '@muster/clouds/drivers/ec2/aws-services.ts'
import { EC2_FIELDS } from '@muster/clouds/drivers/ec2/ec2-settings.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { outputOf, startProgram } from '../../program.ts'
import { freePort } from '../../running/free-port.ts'
import { debianTree } from '../../trees/debian-tree.ts'
import { MOTO } from '../../trees/recipe.ts'
import { until } from '../../until.ts'

/** Timeout for installing moto, on the first run on a host. */
export const INSTALL_LIMIT_MS = 900_000

const LIST_TIMEOUT_MS = 120_000

/** A running moto server. */
export interface Moto {
  readonly endpoint: string
  stop(): Promise<unknown>
}

/** Starts moto on a free port. @param custom - replaces moto's images, through a file in `folder` */
export async function startMoto(custom?: {
  readonly folder: string
  readonly images: readonly object[]
}): Promise<Moto> {
  const port = await freePort()
  if (custom !== undefined) writeFileSync(join(custom.folder, 'images.json'), JSON.stringify(custom.images))
  const variables = custom === undefined ? {} : { MOTO_AMIS_PATH: '/tmp/images.json' }
  const command = ['/opt/moto/bin/moto_server', '--host', '127.0.0.1', '--port', String(port)]
  const server = await startInTree(custom?.folder ?? tmpdir(), variables, command)
  await until('moto to listen', () => (server.stderr().includes('Running on') ? true : undefined))
  return { endpoint: `http://127.0.0.1:${port}`, stop: () => server.stop() }
}

/** Runs the AWS CLI with `home` as its home folder and with no other variables than these, and returns its output. */
export async function runAws(home: string, variables: Readonly<Record<string, string>>, args: readonly string[]) {
  return outputOf(await startInTree(home, { AWS_EC2_METADATA_DISABLED: 'true', ...variables }, ['aws', ...args]))
}

/** The tree is shared, so nothing may be written to it. `home` is mounted on its /tmp. */
async function startInTree(home: string, variables: object, argv: readonly string[]) {
  const all = { HOME: '/tmp', PATH: '/usr/bin', PYTHONDONTWRITEBYTECODE: '1', ...variables }
  const command = ['/usr/bin/env', '-i', ...Object.entries(all).map((pair) => pair.join('=')), ...argv]
  const script = 'mount --bind "$0" "$1/tmp" && exec chroot "$@"'
  return startProgram('unshare', ['--mount', 'sh', '-c', script, home, await debianTree(MOTO), ...command])
}

type AwsAccount = Readonly<Record<'home' | 'endpoint' | 'region', string>>

/** Runs a command of the AWS CLI, and returns the result of a JMESPath query. */
export async function queryAws({ home, endpoint, region }: AwsAccount, command: string, query = '@') {
  const args = [...command.split(' '), '--region', region, '--endpoint-url', endpoint, '--query', query]
  return JSON.parse((await runAws(home, { AWS_ACCESS_KEY_ID: 'any', AWS_SECRET_ACCESS_KEY: 'any' }, args)) || 'null')
}

/** The IDs of everything in a region. It uses the SDK, because each start of the AWS CLI costs seconds. */
export async function listAwsResources({ endpoint, region }: AwsAccount) {
  const environment = { AWS_ACCESS_KEY_ID: 'any', AWS_SECRET_ACCESS_KEY: 'any' }
  const settings = decodeSettings(EC2_FIELDS, { region, endpoint })
  const { call, services } = await connectAws(settings, { clock: systemClock, environment })
  const signal = AbortSignal.timeout(LIST_TIMEOUT_MS)
  const sorted = (ids: readonly (string | undefined)[]) => ids.map((id) => id ?? '').toSorted()
  const listNames = async (kind: 'Role' | 'InstanceProfile') =>
    sorted(elementTexts(await services.query(`iam:List${kind}s`, {}, signal), `${kind}Name`))

  const { Vpcs = [] } = await call((ec2, options) => ec2.describeVpcs({}, options), signal)
  const { Subnets = [] } = await call((ec2, options) => ec2.describeSubnets({}, options), signal)
  const { InternetGateways = [] } = await call((ec2, options) => ec2.describeInternetGateways({}, options), signal)
  const { SecurityGroups = [] } = await call((ec2, options) => ec2.describeSecurityGroups({}, options), signal)
  const { Addresses = [] } = await call((ec2, options) => ec2.describeAddresses({}, options), signal)
  const { Reservations = [] } = await call((ec2, options) => ec2.describeInstances({}, options), signal)
  const { Volumes = [] } = await call((ec2, options) => ec2.describeVolumes({}, options), signal)
  const living = Reservations.flatMap(({ Instances = [] }) => Instances).filter(
    ({ State }) => State?.Name !== 'terminated',
  )
  return {
    vpcs: sorted(Vpcs.map(({ VpcId }) => VpcId)),
    subnets: sorted(Subnets.map(({ SubnetId }) => SubnetId)),
    gateways: sorted(InternetGateways.map(({ InternetGatewayId }) => InternetGatewayId)),
    groups: sorted(SecurityGroups.map(({ GroupId }) => GroupId)),
    addresses: sorted(Addresses.map(({ AllocationId }) => AllocationId)),
    instances: sorted(living.map(({ InstanceId }) => InstanceId)),
    volumes: sorted(Volumes.map(({ VolumeId }) => VolumeId)),
    roles: await listNames('Role'),
    profiles: await listNames('InstanceProfile'),
  }
}

/** Starts a proxy that lets each distinct change take effect, and the first time cuts the connection instead of responding. */
export async function startCuttingProxy(target: string) {
  const seen = new Set<string>()
  const cuts: string[] = []
  const server = createServer(async (incoming, response) => {
    const body = await text(incoming)
    const parameters = new URLSearchParams(body)
    // The SDK makes up a new token for each request.
    parameters.delete('ClientToken')
    const action = parameters.get('Action') ?? 'Get'
    const isChange = !/^(Describe|Get|List|Simulate)/.test(action) && !parameters.has('DryRun')
    const upstream = request(target, { method: 'POST', headers: incoming.headers }, async (result) => {
      const content = await text(result)
      if (isChange && result.statusCode === 200 && !seen.has(String(parameters))) {
        seen.add(String(parameters))
        cuts.push(action)
        response.destroy()
      } else response.writeHead(result.statusCode ?? 502).end(content)
    })
    upstream.on('error', () => response.destroy()).end(body)
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** The actions whose responses were lost. */
    cuts,
    stop: () => void server.close().closeAllConnections(),
  }
}
