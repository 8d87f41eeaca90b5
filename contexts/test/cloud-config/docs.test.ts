import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { CLOUD_CONFIG_KEYS, type CloudConfigKey } from '../../src/cloud-config/keys.ts'
import { planText } from '../plugins/plan-text.ts'

const DOCS = new URL('../../../docs/', import.meta.url)

function table(handledBy: CloudConfigKey['handledBy']): string {
  const keys = [...CLOUD_CONFIG_KEYS].filter(([, key]) => key.handledBy === handledBy)
  const rows = Array.from(
    Map.groupBy(keys, ([, { description }]) => description),
    ([description, same]) => `| ${same.map(([name]) => `\`${name}\``).join(', ')} | ${description} |`,
  )
  return ['| Key | Description |', '| --- | --- |', ...rows].join('\n')
}

test('the reference lists every key', async () => {
  const page = `# Cloud-config keys

This page is generated from \`contexts/src/cloud-config/keys.ts\`. See [Cloud-config](cloud-config.md) for how the keys are applied.

## Planned by Muster

${table('muster')}

## Run by cloud-init

${table('cloud-init')}

## Without effect

${table('nobody')}
`
  await expect(page).toMatchFileSnapshot(fileURLToPath(new URL('reference/cloud-config-keys.md', DOCS)))
})

test('the examples in the guide have no problems', () => {
  const guide = readFileSync(new URL('guides/machines/cloud-config.md', DOCS), 'utf8')
  const examples = Array.from(guide.matchAll(/```yaml\n(.*?)```/gs), ([, text = '']) => planText(text))
  expect(examples.map(({ codes }) => codes)).toEqual([[], [], [], []])
})
