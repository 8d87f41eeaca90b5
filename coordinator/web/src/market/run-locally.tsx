import { Button, Code, CopyButton, Group, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { IconDeviceLaptop } from '@tabler/icons-react'
import { InstallCommand } from '../install/install-command.tsx'
import { Dialog } from '../shell/dialog.tsx'
import { HelpLink } from '../shell/help-link.tsx'

/** Button and dialog with the command that runs a context in a local VM. */
export function RunLocally({ context }: { readonly context: string }) {
  const [isOpen, dialog] = useDisclosure(false)
  const name = /^[\w./-]+$/.test(context) ? context : `'${context.replaceAll("'", "'\\''")}'`
  const command = `muster vm run ${name} --image IMAGE.qcow2`
  return (
    <>
      <Button variant="default" leftSection={<IconDeviceLaptop size={16} />} onClick={dialog.open}>
        Run locally…
      </Button>
      <Dialog isOpen={isOpen} onClose={dialog.close} title="Run on your own computer">
        <Stack gap="sm">
          <Text size="sm">
            On Linux with QEMU, this command starts a virtual machine, pairs it with your account, and applies the
            context. IMAGE.qcow2 can be any cloud image, such as Debian or Ubuntu. The image file is not modified.
          </Text>
          <Code block className="breakable" style={{ whiteSpace: 'pre-wrap' }} aria-label="Command" tabIndex={0}>
            {command}
          </Code>
          <Group justify="space-between">
            <HelpLink document="guides/own-computer" about="running machines locally" />
            <CopyButton value={command}>
              {({ copied, copy }) => <Button onClick={copy}>{copied ? 'Copied' : 'Copy'}</Button>}
            </CopyButton>
          </Group>
          <InstallCommand installer="cli" lead="If you don’t have the CLI yet:" />
        </Stack>
      </Dialog>
    </>
  )
}
