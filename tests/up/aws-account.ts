import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'

/** Hourly list prices in us-east-1. The other types count as not for sale. */
const PRICES = {
  't4g.micro': 0.0084,
  't3a.micro': 0.0094,
  't3.micro': 0.0104,
  't3a.small': 0.0188,
  't3.small': 0.0208,
  'c7a.medium': 0.0513,
  'm7i-flex.large': 0.0958,
  'c6a.large': 0.0765,
  'c6g.xlarge': 0.136,
  'c6a.xlarge': 0.153,
  'c5a.xlarge': 0.154,
  'c6i.xlarge': 0.17,
  'm6a.xlarge': 0.1728,
  'r6a.xlarge': 0.2268,
  'g6f.xlarge': 0.2375,
  'g4dn.xlarge': 0.526,
}
const GP3_PRICE = 0.08
/** Standard vCPUs, G vCPUs, P vCPUs, VPCs and Elastic IPs. */
const QUOTAS: Readonly<Record<string, number>> = {
  'L-1216C47A': 32,
  'L-DB2E81BA': 0,
  'L-417A185B': 0,
  'L-F678F1CE': 5,
  'L-0263D0A3': 5,
}
const NO_CAPACITY =
  '<Response><Errors><Error><Code>InsufficientInstanceCapacity</Code><Message>Insufficient capacity.</Message></Error></Errors></Response>'
/** Their responses never change, and moto takes seconds to render them. */
const CATALOG_ACTIONS = ['DescribeInstanceTypes', 'DescribeInstanceTypeOfferings']

/** The types that the free plan allows. */
export const FREE_TYPES = ['t3.micro', 't3.small', 'm7i-flex.large']

/** What distinguishes an account from an unrestricted one. */
export interface AccountRules {
  readonly standardCpus?: number
  readonly plan?: 'FREE'
  /** Returns the code and message of an error, to refuse a request. */
  refuse?(action: string, parameters: URLSearchParams): readonly [code: string, message: string] | undefined
}

/** What a test controls about an account. */
export interface AccountHooks {
  /** An instance type without capacity. */
  readonly soldOut: string
  rules(): AccountRules
  /** Called when an action has taken effect, before its response is sent. */
  onAction(action: string): void
}

/** Starts a proxy that adds what moto lacks: prices, quotas, rules and capacity errors. */
export async function startAwsAccount(moto: string, { soldOut, rules, onAction }: AccountHooks) {
  const counts = { requests: 0, connections: 0 }
  const catalog = new Map<string, Awaited<ReturnType<typeof forward>>>()
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => '')
    counts.requests += 1
    const { authorization = '', 'content-type': type = '', 'x-amz-target': target } = request.headers
    if (target !== undefined) return void response.end(JSON.stringify(respondInJson(JSON.parse(body), rules())))
    const parameters = new URLSearchParams(body)
    const [code, message] = rules().refuse?.(parameters.get('Action') ?? '', parameters) ?? []
    if (code !== undefined)
      return void response.writeHead(400).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`)
    if (parameters.get('Filter.1.Name') === 'free-tier-eligible') {
      parameters.set('Filter.1.Name', 'instance-type')
      for (const [index, type] of FREE_TYPES.entries()) parameters.set(`Filter.1.Value.${index + 1}`, type)
    }
    if (parameters.get('InstanceType') === soldOut) return void response.writeHead(500).end(NO_CAPACITY)
    const [action, query] = [parameters.get('Action') ?? '', String(parameters)]
    const result = catalog.get(query) ?? (await forward(moto, { authorization, 'content-type': type }, query))
    if (result.status === 200 && CATALOG_ACTIONS.includes(action)) catalog.set(query, result)
    if (result.status === 200) onAction(action)
    response.writeHead(result.status).end(result.body)
  })
  server.on('connection', () => counts.connections++)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    counts,
    stop: () => void server.close().closeAllConnections(),
  }
}

async function forward(url: string, headers: Readonly<Record<string, string>>, body: string) {
  const response = await fetch(url, { method: 'POST', headers, body })
  return { status: response.status, body: await response.text() }
}

function respondInJson(
  { QuotaCode, Filters = [] }: { QuotaCode?: string; Filters?: { Value: string }[] },
  rules: AccountRules,
): object {
  if (QuotaCode === 'L-1216C47A' && rules.standardCpus) return { Quota: { QuotaCode, Value: rules.standardCpus } }
  if (QuotaCode !== undefined) return { Quota: { QuotaCode, Value: QUOTAS[QuotaCode] } }
  if (Filters.length === 0) return { accountPlanType: rules.plan ?? 'PAID' }
  if (Filters.some(({ Value }) => Value === 'gp3')) return { PriceList: [product('gp3', {}, GP3_PRICE)] }
  return { PriceList: Object.entries(PRICES).map(([type, price]) => product(type, { instanceType: type }, price)) }
}

function product(sku: string, attributes: object, price: number): string {
  const priceDimensions = { [sku]: { pricePerUnit: { USD: price.toFixed(10) } } }
  return JSON.stringify({ product: { sku, attributes }, terms: { OnDemand: { [sku]: { priceDimensions } } } })
}
