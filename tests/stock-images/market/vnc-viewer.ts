import { once } from 'node:events'
import { connect } from 'node:net'
import { crc32, deflateSync } from 'node:zlib'

/** A minimal VNC viewer. @see RFC 6143 */
export interface VncViewer extends Disposable {
  /** As `WIDTHxHEIGHT`. */
  readonly size: string
  /** Presses the keys together, by X keysym, and releases them. */
  press(...keys: readonly number[]): void
  /** Clicks the left button at a pixel. */
  click(x: number, y: number): void
  /** Types ASCII text, followed by Return. */
  typeLine(text: string): void
  screenshot(): Promise<{ readonly png: Buffer; readonly colors: number }>
}

/** X keysyms. */
export const KEYS = { control: 0xffe3, alt: 0xffe9, return: 0xff0d, t: 0x74 } as const

const NO_AUTHENTICATION = 1
/** SetPixelFormat: four bytes per pixel, in the order red, green, blue and padding. */
const USE_RGB = Buffer.from([0, 0, 0, 0, 32, 24, 0, 1, 0, 255, 0, 255, 0, 255, 0, 8, 16, 0, 0, 0])

/** Connects to a VNC server on a Unix socket. */
export async function openVncViewer(path: string): Promise<VncViewer> {
  const socket = connect(path)
  await once(socket, 'connect')
  const chunks = socket[Symbol.asyncIterator]()
  let received = Buffer.alloc(0)
  const read = async (length: number): Promise<Buffer> => {
    while (received.length < length) {
      const { value, done } = await chunks.next()
      if (done) throw new Error('the VNC server closed the connection')
      received = Buffer.concat([received, value])
    }
    const bytes = received.subarray(0, length)
    received = received.subarray(length)
    return bytes
  }
  await read(12)
  socket.write('RFB 003.008\n')
  await read((await read(1)).readUInt8())
  socket.write(Buffer.from([NO_AUTHENTICATION]))
  if ((await read(4)).readUInt32BE() !== 0) throw new Error('the VNC server requires authentication')
  socket.write(Buffer.from([1]))
  const init = await read(24)
  await read(init.readUInt32BE(20))
  const [width, height] = [init.readUInt16BE(0), init.readUInt16BE(2)]
  socket.write(USE_RGB)
  const press = (...keys: readonly number[]) => {
    const send = (isDown: number) => (key: number) => socket.write(Buffer.from([4, isDown, 0, 0, 0, 0, key >> 8, key]))
    keys.forEach(send(1))
    keys.toReversed().forEach(send(0))
  }
  return {
    size: `${width}x${height}`,
    press,
    click(x, y) {
      for (const buttons of [0, 1, 0]) socket.write(Buffer.from([5, buttons, x >> 8, x, y >> 8, y]))
    },
    typeLine(text) {
      for (const key of [...Buffer.from(text), KEYS.return]) press(key)
    },
    async screenshot() {
      socket.write(Buffer.concat([Buffer.from([3, 0, 0, 0, 0, 0]), init.subarray(0, 4)]))
      // Skips bells, which have no content.
      while ((await read(1)).readUInt8() !== 0);
      const pixels = new Uint32Array(width * height)
      for (let left = (await read(3)).readUInt16BE(1); left > 0; left--) {
        const header = await read(12)
        const [x = 0, y = 0, columns = 0, rows = 0] = [0, 2, 4, 6].map((at) => header.readUInt16BE(at))
        for (let row = y; row < y + rows; row++) {
          const line = await read(columns * 4)
          for (let at = 0; at < columns; at++) pixels[row * width + x + at] = line.readUInt32LE(at * 4) | 0xff000000
        }
      }
      return { png: encodePng(pixels, width), colors: new Set(pixels).size }
    },
    [Symbol.dispose]: () => void socket.destroy(),
  }
}

function encodePng(pixels: Uint32Array, width: number): Buffer {
  const uint32 = (value: number) => Buffer.from(value.toString(16).padStart(8, '0'), 'hex')
  const chunk = (type: string, data: Buffer) => {
    const body = Buffer.concat([Buffer.from(type), data])
    return Buffer.concat([uint32(data.length), body, uint32(crc32(body))])
  }
  const height = pixels.length / width
  const rows = Array.from({ length: height }, (_, y) => [
    Buffer.from([0]),
    Buffer.from(pixels.buffer, y * width * 4, width * 4),
  ])
  return Buffer.concat([
    Buffer.from('89504e470d0a1a0a', 'hex'),
    chunk('IHDR', Buffer.concat([uint32(width), uint32(height), Buffer.from([8, 6, 0, 0, 0])])),
    chunk('IDAT', deflateSync(Buffer.concat(rows.flat()))),
    chunk('IEND', Buffer.alloc(0)),
  ])
}
