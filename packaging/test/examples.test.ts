import { cpSync, mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { copyExamples } from '../src/examples.ts'

test('the examples are packed without the results of running them', () => {
  using work = mkdtempDisposableSync(join(tmpdir(), 'muster-examples-'))
  cpSync(join(import.meta.dirname, '../../examples'), join(work.path, 'examples'), { recursive: true })
  for (const name of ['pendulum.png', 'mine.csv']) writeFileSync(join(work.path, 'examples/analysis', name), '')
  copyExamples(work.path, join(work.path, 'package'))
  const packed = readdirSync(join(work.path, 'package/examples/analysis'))
  expect(packed.toSorted()).toEqual(['analyze.py', 'environment.yml', 'pendulum.csv'])
})
