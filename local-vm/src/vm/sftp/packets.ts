import type { Stats } from 'node:fs'

// The encoding of SFTP version 3: https://datatracker.ietf.org/doc/html/draft-ietf-secsh-filexfer-02

/** Maximum size of a packet, as in OpenSSH. */
export const MAX_PACKET_BYTES = 256 * 1024

const HAS = { size: 1, owner: 2, mode: 4, times: 8 } as const

/** A field of a packet: a 32-bit number, a 64-bit number, or text or bytes with their length. */
export type Field = number | bigint | string | Buffer

/** The attributes that a client may set. Times are in seconds since the epoch. */
export interface Attributes {
  readonly size: number | undefined
  readonly mode: number | undefined
  readonly times: readonly [accessed: number, modified: number] | undefined
}

/** Reads the fields of a packet in order. Each method throws a RangeError past its end. */
export interface PacketReader {
  readonly type: number
  uint32(): number
  uint64(): number
  bytes(): Buffer
  text(): string
  attributes(): Attributes
}

/** Splits a stream into packets. @throws {RangeError} a packet is empty or too large */
export async function* readPackets(chunks: AsyncIterable<Buffer>): AsyncGenerator<PacketReader> {
  let pending = Buffer.alloc(0)
  for await (const chunk of chunks) {
    pending = Buffer.concat([pending, chunk])
    while (pending.length >= 4) {
      const end = 4 + pending.readUInt32BE()
      if (end > MAX_PACKET_BYTES) throw new RangeError('an SFTP packet is too large')
      if (pending.length < end) break
      yield createReader(pending.subarray(4, end))
      pending = pending.subarray(end)
    }
  }
}

function createReader(packet: Buffer): PacketReader {
  let offset = 0
  const take = (length: number) => {
    offset += length
    if (offset > packet.length) throw new RangeError('an SFTP packet is truncated')
    return packet.subarray(offset - length, offset)
  }
  const uint32 = () => take(4).readUInt32BE()
  const uint64 = () => Number(take(8).readBigUInt64BE())
  const bytes = () => take(uint32())
  return {
    type: take(1).readUInt8(),
    uint32,
    uint64,
    bytes,
    text: () => bytes().toString(),
    attributes() {
      const flags = uint32()
      const size = flags & HAS.size ? uint64() : undefined
      if (flags & HAS.owner) take(8)
      const mode = flags & HAS.mode ? uint32() : undefined
      return { size, mode, times: flags & HAS.times ? [uint32(), uint32()] : undefined }
    },
  }
}

/** Encodes a packet with its length. */
export function encodePacket(type: number, fields: readonly Field[]): Buffer {
  return encodeField(Buffer.concat([Buffer.of(type), ...fields.map(encodeField)]))
}

function encodeField(field: Field): Buffer {
  if (typeof field === 'string') return encodeField(Buffer.from(field))
  if (typeof field === 'object') return Buffer.concat([encodeField(field.length), field])
  const bytes = Buffer.alloc(8)
  bytes.writeBigUInt64BE(BigInt(field))
  return typeof field === 'bigint' ? bytes : bytes.subarray(4)
}

/** The attributes of a file, without its owner. */
export function attributeFields({ size, mode, atimeMs, mtimeMs }: Stats): readonly Field[] {
  const seconds = (ms: number) => Math.max(0, Math.floor(ms / 1000))
  return [HAS.size | HAS.mode | HAS.times, BigInt(size), mode, seconds(atimeMs), seconds(mtimeMs)]
}
