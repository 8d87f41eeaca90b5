import { createVirtualClock } from '@muster/runtime/testing/virtual-clock.ts'
import { expect, test } from 'vitest'
import { decodeSettings } from '../../../src/drivers/driver.ts'
import { createAwsPrices } from '../../../src/drivers/ec2/aws-prices.ts'
import { createAwsServices } from '../../../src/drivers/ec2/aws-services.ts'
import { createEc2Client } from '../../../src/drivers/ec2/ec2-client.ts'
import { createEc2Cloud } from '../../../src/drivers/ec2/ec2-cloud.ts'
import { EC2_FIELDS } from '../../../src/drivers/ec2/ec2-settings.ts'
import { checkQuotas } from '../../../src/drivers/ec2/infrastructure/preflight.ts'
import { checkRole } from '../../../src/drivers/ec2/infrastructure/role.ts'
import { type Session, whenVisible } from '../../../src/drivers/ec2/infrastructure/session.ts'
import type { CloudRequest } from '../../../src/http/cloud-http.ts'

const settings = decodeSettings(EC2_FIELDS, { region: 'eu-west-1' })
const signal = new AbortController().signal

/** For the services that moto lacks. */
async function open(respond: (body: string, url: string) => readonly [status: number, text: string]): Promise<Session> {
  const http = async ({ body = '', url }: CloudRequest) => {
    const [status, text] = respond(body, url)
    return { status, text, headers: {} }
  }
  const clock = { ...createVirtualClock(), now: () => 0, sleep: async () => undefined }
  const credentials = async () => ({ accessKeyId: 'id', secretAccessKey: 'secret' })
  const call = await createEc2Client({ region: settings.region, endpoint: undefined, credentials }, http, clock)
  const services = createAwsServices(settings, credentials, http, { clock, environment: {} })
  return { call, services, credentials, settings, clock, signal, ec2: (request) => call(request, signal) }
}

function product(sku: string, attributes: object, USD: string): string {
  const priceDimensions = {
    [`${sku}.JRTCKXETXF.6YS6EN2CT7`]: { beginRange: '0', endRange: 'Inf', pricePerUnit: { USD } },
  }
  return JSON.stringify({
    product: { sku, attributes },
    terms: { OnDemand: { [`${sku}.JRTCKXETXF`]: { sku, priceDimensions } } },
  })
}

test('prices come from all pages of the price list, and zero is no price', async () => {
  const { services, clock } = await open((body, url) => {
    expect([url, body]).toEqual(['https://api.pricing.us-east-1.amazonaws.com/', expect.stringContaining('eu-west-1')])
    if (body.includes('gp3')) return [200, JSON.stringify({ PriceList: [product('V', {}, '0.0880000000')] })]
    if (body.includes('page-2'))
      return [200, JSON.stringify({ PriceList: [product('C', { instanceType: 'm7i.large' }, '0.1123500000')] })]
    const PriceList = [
      product('A', { instanceType: 't3.micro' }, '0.0114000000'),
      product('B', { instanceType: 'p5.48xlarge' }, '0.0000000000'),
    ]
    return [200, JSON.stringify({ PriceList, NextToken: 'page-2' })]
  })
  const prices = createAwsPrices(services, settings, clock)
  expect(Object.fromEntries(await prices.instances(signal))).toEqual({ 't3.micro': 0.0114, 'm7i.large': 0.11235 })
  expect(await prices.volume(signal)).toEqual({ amount: 0.088, currency: 'USD' })
})

test('without the permission, prices are unknown', async () => {
  const { services, clock } = await open(() => [400, '{"__type":"AccessDeniedException","Message":"not authorized"}'])
  const prices = createAwsPrices(services, settings, clock)
  expect([(await prices.instances(signal)).size, await prices.volume(signal)]).toEqual([0, undefined])
  expect(prices.problems()).toMatchObject([{ isWarning: true, message: expect.stringContaining('not authorized') }])
})

test.each([
  ['a role that does not work yet', /./, 'UnauthorizedOperation'],
  ['a throttled price list', /AmazonEC2/, 'ThrottlingException'],
])('after %s, the next catalog has prices', async (_, failing, code) => {
  const size = '<vCpuInfo><defaultVCpus>2</defaultVCpus></vCpuInfo><memoryInfo><sizeInMiB>1024</sizeInMiB></memoryInfo>'
  const types = `<instanceTypeSet><item><instanceType>t3.micro</instanceType>${size}</item></instanceTypeSet>`
  let isFailing = true
  const { call, services, clock } = await open((body) => {
    if (isFailing && failing.test(body)) return [400, `<Code>${code}</Code>`]
    const action = new URLSearchParams(body).get('Action')
    if (action !== null) return [200, `<${action}Response>${types}</${action}Response>`]
    return [200, JSON.stringify({ PriceList: [product('A', { instanceType: 't3.micro' }, '0.01')] })]
  })
  const cloud = createEc2Cloud(call, settings, clock, services)
  await expect(cloud.catalog(signal)).rejects.toThrow(code)
  isFailing = false
  expect((await cloud.catalog(signal)).flavors).toMatchObject([{ price: { amount: 0.01 } }])
})

test('an exhausted quota is reported with its numbers, and one that cannot be read is not', async () => {
  const session = await open((body) =>
    body.includes('L-0263D0A3')
      ? [200, '{"Quota":{"Adjustable":true,"Value":2.0}}']
      : [400, '{"__type":"NoSuchResourceException"}'],
  )
  const inventory = { vpcs: [{}], addresses: [{}, {}], subnets: [], internetGateways: [], routeTables: [], groups: [] }
  const resources = ['VPC', 'Elastic IP'].map((kind) => ({ kind, name: '', action: 'create' as const }))
  expect(
    await checkQuotas(session, { gateway: 'gw0123456789', inventory, network: undefined, resources }),
  ).toMatchObject([{ message: 'Not enough quota for Elastic IPs in eu-west-1: 2 of 2 in use, 1 more needed' }])
})

test.each([
  [true, ['iam:CreateRole']],
  [false, []],
])('the policy simulator is believed only if the organization allows the action: %s', async (isAllowed, missing) => {
  const result = (action: string, decision: string) =>
    `<member><MissingContextValues/><OrganizationsDecisionDetail><AllowedByOrganizations>${isAllowed}</AllowedByOrganizations></OrganizationsDecisionDetail><EvalDecision>${decision}</EvalDecision><EvalActionName>${action}</EvalActionName></member>`
  const session = await open((body) => {
    const action = new URLSearchParams(body).get('Action')
    if (action === 'GetRole') return [404, '<Code>NoSuchEntity</Code>']
    const results = result('iam:CreateRole', 'implicitDeny') + result('iam:PassRole', 'allowed')
    return [
      200,
      `<${action}Response>${action === 'GetCallerIdentity' ? '<Arn>arn:aws:iam::1:user/ada</Arn>' : results}</${action}Response>`,
    ]
  })
  expect(await checkRole(session, 'gw0123456789')).toEqual({ exists: false, missing })
})

test('a request waits for a new resource to become visible, but not forever', async () => {
  let failures = 3
  const session = await open(() =>
    failures-- > 0 ? [404, '<Code>NoSuchEntity</Code>'] : [200, '<GetRoleResponse></GetRoleResponse>'],
  )
  const request = () => whenVisible(session, () => session.services.query('iam:GetRole', {}, signal))
  await request()
  failures = Number.POSITIVE_INFINITY
  await expect(request()).rejects.toThrow('IAM returned NoSuchEntity')
})
