import { CloudError } from '../../cloud/cloud-error.ts'
import { childAt, escapeXml, parseXml, type XmlElement } from './xml.ts'

/** An XML-RPC parameter or return value. */
export type RpcValue = string | number | boolean

/** An XML-RPC response: either return values or a fault. */
export type RpcReply =
  | { readonly type: 'values'; readonly values: readonly RpcValue[] }
  | { readonly type: 'fault'; readonly code: number; readonly message: string }

/** Encodes a method call. Numbers must be integers. */
export function encodeCall(method: string, parameters: readonly RpcValue[]): string {
  const params = parameters.map((value) => `<param><value>${encodeValue(value)}</value></param>`).join('')
  return `<?xml version="1.0"?><methodCall><methodName>${method}</methodName><params>${params}</params></methodCall>`
}

/** Decodes a method response. @throws {CloudError} unavailable - the text is not an XML-RPC response */
export function decodeReply(text: string): RpcReply {
  const reply = parseXml(text)
  const fault = childAt(reply, 'fault', 'value', 'struct')
  if (reply.name === 'methodResponse' && fault !== undefined) return decodeFault(fault)
  const values = childAt(reply, 'params', 'param', 'value', 'array', 'data')
  if (reply.name === 'methodResponse' && values !== undefined) {
    return { type: 'values', values: values.children.map(decodeValue) }
  }
  throw new CloudError('unavailable', `The cloud returned <${reply.name}> instead of an XML-RPC response`)
}

function encodeValue(value: RpcValue): string {
  if (typeof value === 'boolean') return `<boolean>${value ? 1 : 0}</boolean>`
  return typeof value === 'number' ? `<int>${value}</int>` : `<string>${escapeXml(value)}</string>`
}

function decodeValue(value: XmlElement): RpcValue {
  const [typed] = value.children
  if (typed === undefined) return value.text
  switch (typed.name) {
    case 'boolean':
      return typed.text.trim() === '1'
    case 'string':
      return typed.text
    case 'int':
    case 'i4':
    case 'i8':
    case 'double':
      return Number(typed.text)
    default:
      throw new CloudError('unavailable', `The cloud returned a value of unknown type ${typed.name}`)
  }
}

function decodeFault({ children }: XmlElement): RpcReply {
  const member = (name: string) => {
    const value = childAt(
      children.find((item) => childAt(item, 'name')?.text === name),
      'value',
    )
    return value === undefined ? '' : decodeValue(value)
  }
  return { type: 'fault', code: Number(member('faultCode')), message: String(member('faultString')) }
}
