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

/** What a test controls about an account. */
export interface AccountHooks {
  /** An instance type without capacity. */
  readonly soldOut: string
  /** Called when an action has taken effect, before its response is sent. */
  onAction(action: string): void
}

/** Starts a proxy that adds what moto lacks: prices, quotas and capacity errors. */
export async function startAwsAccount(moto: string, { soldOut, onAction }: AccountHooks) {
  const server = createServer(async (request, response) => {
    const body = await text(request).catch(() => '')
    const { authorization = '', 'content-type': type = '', 'x-amz-target': target } = request.headers
    if (target !== undefined) return void response.end(JSON.stringify(respondInJson(JSON.parse(body))))
    const parameters = new URLSearchParams(body)
    if (parameters.get('InstanceType') === soldOut) return void response.writeHead(500).end(NO_CAPACITY)
    const result = await fetch(moto, { method: 'POST', headers: { authorization, 'content-type': type }, body })
    if (result.ok) onAction(parameters.get('Action') ?? '')
    response.writeHead(result.status).end(await result.text())
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () => void server.close().closeAllConnections(),
  }
}

function respondInJson({ QuotaCode, Filters = [] }: { QuotaCode?: string; Filters?: { Value: string }[] }): object {
  if (QuotaCode !== undefined) return { Quota: { QuotaCode, Value: QUOTAS[QuotaCode] } }
  if (Filters.some(({ Value }) => Value === 'gp3')) return { PriceList: [product('gp3', {}, GP3_PRICE)] }
  return { PriceList: Object.entries(PRICES).map(([type, price]) => product(type, { instanceType: type }, price)) }
}

function product(sku: string, attributes: object, price: number): string {
  const priceDimensions = { [sku]: { pricePerUnit: { USD: price.toFixed(10) } } }
  return JSON.stringify({ product: { sku, attributes }, terms: { OnDemand: { [sku]: { priceDimensions } } } })
}
