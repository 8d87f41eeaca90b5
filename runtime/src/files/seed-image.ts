/** Sector size in bytes. */
const SECTOR = 2048
/** First sector used. Sectors 0 to 15 are reserved for boot loaders. */
const VOLUME = 16
const END_OF_VOLUMES = 17
const PATH_TABLE = 18
const PATH_TABLE_OF_OTHERS = 19
const ROOT = 20
const FIRST_FILE = 21

/**
 * Builds an ISO 9660 image with a few files, for use as a cloud-init seed. Linux shows the file names in
 * lowercase.
 *
 * @param label - up to 32 characters
 * @param files - contents by name; all directory entries must fit into one sector
 * @see ECMA-119
 */
export function createSeedImage(label: string, files: Readonly<Record<string, string | Uint8Array>>): Uint8Array {
  const sorted = Object.entries(files).sort(([left], [right]) => (left < right ? -1 : 1))
  let sector = FIRST_FILE
  const placed = sorted.map(([name, data]) => {
    const content = typeof data === 'string' ? new TextEncoder().encode(data) : data
    const start = sector
    sector += Math.max(1, Math.ceil(content.length / SECTOR))
    return { identifier: `${name.toUpperCase()}.;1`, content, start }
  })
  const image = new Uint8Array(sector * SECTOR)
  const write = (at: number, bytes: Uint8Array) => image.set(bytes, at * SECTOR)
  write(VOLUME, volumeDescriptor(label, sector))
  write(END_OF_VOLUMES, Uint8Array.of(255, ...ascii('CD001'), 1))
  write(PATH_TABLE, Uint8Array.of(1, 0, ROOT, 0, 0, 0, 1, 0, 0, 0))
  write(PATH_TABLE_OF_OTHERS, Uint8Array.of(1, 0, 0, 0, 0, ROOT, 0, 1, 0, 0))
  const entries = placed.map(({ identifier, content, start }) => record(ascii(identifier), start, content.length, 0))
  const [self, parent] = [record([0], ROOT, SECTOR, 2), record([1], ROOT, SECTOR, 2)]
  write(ROOT, Uint8Array.from([self, parent, ...entries].flat()))
  for (const { content, start } of placed) write(start, content)
  return image
}

function volumeDescriptor(label: string, sectors: number): Uint8Array {
  const bytes = new Uint8Array(SECTOR)
  const put = (at: number, values: readonly number[]) => bytes.set(values, at)
  put(0, [1, ...ascii('CD001'), 1])
  // Names of system, volume, volume set, publisher, preparer, application and three files.
  for (const [at, length] of [
    [8, 32],
    [40, 32],
    [190, 623],
  ] as const)
    bytes.fill(0x20, at, at + length)
  put(40, ascii(label))
  put(80, both32(sectors))
  put(120, both16(1))
  put(124, both16(1))
  put(128, both16(SECTOR))
  put(132, both32(10))
  put(140, little(PATH_TABLE, 4))
  put(148, little(PATH_TABLE_OF_OTHERS, 4).toReversed())
  put(156, record([0], ROOT, SECTOR, 2))
  // Four unset timestamps, each of sixteen digits and a time zone.
  for (let at = 813; at < 881; at += 17) bytes.fill(0x30, at, at + 16)
  put(881, [1])
  return bytes
}

/** Builds a directory record. @param flags - 2 for a directory */
function record(identifier: readonly number[], start: number, length: number, flags: number): readonly number[] {
  const padding = identifier.length % 2 === 0 ? [0] : []
  const rest = [...both32(start), ...both32(length), 0, 0, 0, 0, 0, 0, 0, flags, 0, 0, ...both16(1)]
  const size = 2 + rest.length + 1 + identifier.length + padding.length
  return [size, 0, ...rest, identifier.length, ...identifier, ...padding]
}

/** Encodes a number in both byte orders: little-endian, then big-endian. */
function both32(value: number): readonly number[] {
  return [...little(value, 4), ...little(value, 4).toReversed()]
}

function both16(value: number): readonly number[] {
  return [...little(value, 2), ...little(value, 2).toReversed()]
}

function little(value: number, length: number): readonly number[] {
  return Array.from({ length }, (_, index) => Math.floor(value / 256 ** index) % 256)
}

function ascii(text: string): readonly number[] {
  return Array.from(text, (letter) => letter.charCodeAt(0))
}
