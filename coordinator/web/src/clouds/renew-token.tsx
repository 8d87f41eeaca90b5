import { Button, Stack, Text } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { IconKey } from '@tabler/icons-react'
import { useRenewToken } from '../api/cloud-mutations.ts'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { EnrollmentView } from './enrollment-view.tsx'

/** Button and dialog that create a new enrollment token, to replace the agent or a lost token. */
export function RenewToken({ cloud }: { readonly cloud: Cloud }) {
  const [isOpen, dialog] = useDisclosure(false)
  const renew = useRenewToken(cloud.id)
  const close = () => {
    dialog.close()
    renew.reset()
  }
  return (
    <>
      <Button
        variant={cloud.isEnrolled ? 'default' : 'filled'}
        leftSection={<IconKey size={16} />}
        onClick={dialog.open}
      >
        New token
      </Button>
      <Dialog isOpen={isOpen} onClose={close} title={`New token for ${cloud.name}`} size="xl">
        {renew.data === undefined ? (
          <Stack>
            {renew.error !== null && <ProblemAlert error={renew.error} />}
            <Text size="sm">
              {cloud.isEnrolled
                ? 'The current agent’s access is revoked immediately. Its machines keep running. A new agent has different keys, so redeploy this cloud’s clusters afterward.'
                : 'The previous token will stop working.'}
            </Text>
            <CancelOr onCancel={close}>
              <Button
                color={cloud.isEnrolled ? 'red.9' : 'petrol'}
                loading={renew.isPending}
                onClick={() => renew.mutate()}
              >
                {cloud.isEnrolled ? 'Revoke agent and create token' : 'Create token'}
              </Button>
            </CancelOr>
          </Stack>
        ) : (
          <EnrollmentView enrollment={renew.data} onClose={close} />
        )}
      </Dialog>
    </>
  )
}
