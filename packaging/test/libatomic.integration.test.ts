import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { HOST } from '../src/architecture.ts'
import { unlinkLibatomic } from '../src/libatomic.ts'
import { nodeBinary, writeStandaloneNode } from '../src/node-binary.ts'
import { runTool } from '../src/run-tool.ts'

/** Each function takes an entry from one of V8's free lists, and each WebAssembly module from another that threads share. */
const THREAD = `
const text = '0061736d010000000105016000017f03020100070501016600000a06010400412a0b'
let sum = 0
for (let round = 0; round < 2000; round++) {
  sum += new Function('return ' + round)()
  sum += new WebAssembly.Instance(new WebAssembly.Module(Uint8Array.fromHex(text))).exports.f()
}
require('node:worker_threads').parentPort.postMessage(sum)`

const SCRIPT = `
const { Worker } = require('node:worker_threads')
const sums = [1, 2, 3, 4].map(() => events.once(new Worker(${JSON.stringify(THREAD)}, { eval: true }), 'message'))
Promise.all(sums).then((all) => console.log(all.join(), fs.readFileSync('/proc/self/maps', 'utf8').includes('libatomic')))`

test('the embedded Node.js runs threads without loading libatomic', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'muster-node-'))
  const node = join(folder.path, 'node')
  await writeStandaloneNode(HOST, node)
  const sum = (1999 * 2000) / 2 + 42 * 2000
  expect(runTool(node, ['--eval', SCRIPT])).toBe(`${Array(4).fill(sum).join()} false\n`)
})

test('a Node.js that imports something else from libatomic fails the build', async () => {
  const binary = readFileSync(await nodeBinary(HOST))
  binary.write('__atomic_load\0', binary.indexOf('__atomic_compare_exchange\0'))
  expect(() => unlinkLibatomic(binary, HOST)).toThrow('imports __atomic_load from libatomic.so.1')
})
