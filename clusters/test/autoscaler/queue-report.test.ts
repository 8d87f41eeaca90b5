import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { Value } from 'typebox/value'
import { expect, test } from 'vitest'
import { QueueReport } from '../../src/autoscaler/queue-report.ts'

const DOCS = new URL('../../../docs/', import.meta.url)

test('the published schema matches the code (update with `vitest run -u`)', async () => {
  const head = { $schema: 'https://json-schema.org/draft/2020-12/schema', title: 'Queue report of Muster' }
  const text = `${JSON.stringify({ ...head, ...QueueReport }, undefined, 2)}\n`
  await expect(text).toMatchFileSnapshot(fileURLToPath(new URL('reference/queue-report.schema.json', DOCS)))
})

test("the guide's examples are valid queue reports", () => {
  const guide = readFileSync(new URL('guides/clusters/queue.md', DOCS), 'utf8')
  const examples = Array.from(guide.matchAll(/```json\n([\s\S]*?)```/g), ([, text = '']) => text)
  expect(examples).toHaveLength(2)
  for (const text of examples) expect(Value.Errors(QueueReport, JSON.parse(text)), text).toEqual([])
})
