import { Accordion, Text } from '@mantine/core'
import { IconCloudUpload } from '@tabler/icons-react'
import { BootPanel } from './boot-panel.tsx'

/** Collapsible section that explains how to install the agent on a stock image. */
export function BootSection() {
  return (
    <Accordion variant="contained" keepMounted={false}>
      <Accordion.Item value="boot">
        <Accordion.Control icon={<IconCloudUpload size={20} />}>
          <Text fw={600}>Boot a stock image</Text>
          <Text size="sm" c="dimmed">
            Get user-data that installs the agent on a stock Debian, Ubuntu or EL image and shows a PIN.
          </Text>
        </Accordion.Control>
        <Accordion.Panel>
          <BootPanel />
        </Accordion.Panel>
      </Accordion.Item>
    </Accordion>
  )
}
