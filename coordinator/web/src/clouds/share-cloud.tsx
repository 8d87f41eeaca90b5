import { Alert, Autocomplete, Button, NumberInput, SimpleGrid, Text, TextInput } from '@mantine/core'
import { useDisclosure } from '@mantine/hooks'
import { parseBudget } from '@muster/clusters/costs/parse-budget.ts'
import { type CloudGuest, shareWarnings } from '@muster/clusters/sharing/cloud-guests.ts'
import { referenceOf } from '@muster/protocol/wire/accounts/sharing.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { useQuery } from '@tanstack/react-query'
import { useState } from 'react'
import { catalogQuery, cloudQuery } from '../api/cloud-queries.ts'
import { groupsQuery } from '../groups/group-queries.ts'
import { Dialog } from '../shell/dialog.tsx'
import { CancelOr, Form } from '../shell/form.tsx'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { useShareCloud } from './use-cloud-users.ts'

interface ShareCloudProps {
  readonly cloudId: string
  readonly guests: readonly CloudGuest[]
  /** The user whose limits are being edited. Undefined when adding a user. */
  readonly guest?: CloudGuest
}

/** Button and dialog that share a cloud or edit a user's limits. */
export function ShareCloud({ cloudId, guests, guest }: ShareCloudProps) {
  const [isOpen, dialog] = useDisclosure(false)
  const again = { label: 'Share again with', button: 'Share again…' }
  const labels = guest?.hasDeclined ? again : { label: 'Edit limits for', button: 'Edit…' }
  return (
    <>
      <Button
        variant="default"
        size="xs"
        onClick={dialog.open}
        aria-label={guest && `${labels.label} ${guest.account}`}
      >
        {guest === undefined ? 'Share…' : labels.button}
      </Button>
      <Dialog
        isOpen={isOpen}
        onClose={dialog.close}
        title={guest === undefined ? 'Share this cloud' : `Limits for ${guest.account}`}
      >
        <LimitForm cloudId={cloudId} guests={guests} {...(guest && { guest })} onClose={dialog.close} />
      </Dialog>
    </>
  )
}

const MIB_PER_GIB = 1024

function LimitForm({ cloudId, guests, guest, onClose }: ShareCloudProps & { readonly onClose: () => void }) {
  const { moneyPerMonth: present, memoryMiB, ...counts } = guest?.allowance ?? {}
  const [name, setName] = useState(guest?.account ?? '')
  const [machines, setMachines] = useState<number | string>(counts.machines ?? '')
  const [cpus, setCpus] = useState<number | string>(counts.cpus ?? '')
  const [memory, setMemory] = useState<number | string>(memoryMiB === undefined ? '' : memoryMiB / MIB_PER_GIB)
  const [storage, setStorage] = useState<number | string>(counts.storageGiB ?? '')
  const [money, setMoney] = useState(present === undefined ? '' : `${present.amount} ${present.currency}`)
  const share = useShareCloud(cloudId)
  const account = name.trim()
  const isInFile = guests.some((one) => one.account === account && one.state === 'in-file')
  const budget = parseBudget(money.trim())
  const isMoneyWrong = money.trim() !== '' && budget === undefined
  const { data: cloud = {} } = useQuery(cloudQuery(cloudId))
  const { data: stored } = useQuery(catalogQuery(cloudId))
  const warnings = shareWarnings(cloud, stored?.catalog, withoutUndefined({ moneyPerMonth: budget }))
  const submit = () => {
    const allowance = withoutUndefined({
      ...counts,
      machines: numberIn(machines),
      cpus: numberIn(cpus),
      memoryMiB: numberIn(memory, MIB_PER_GIB),
      storageGiB: numberIn(storage),
      moneyPerMonth: budget,
    })
    if (account !== '' && !isInFile && !isMoneyWrong) share.mutate({ account, allowance }, { onSuccess: onClose })
  }
  return (
    <Form onSubmit={submit}>
      {share.error !== null && <ProblemAlert error={share.error} />}
      {guest === undefined && (
        <AccountField
          value={name}
          onChange={setName}
          error={
            isInFile ? `${account} is listed in the agent’s config file and can only be changed there.` : undefined
          }
        />
      )}
      <Text size="sm" c="dimmed">
        Limits apply to the total across all their clusters in this cloud. Leave a field empty for no limit.
      </Text>
      <SimpleGrid cols={{ base: 1, xs: 2 }}>
        <NumberInput label="Machines" value={machines} onChange={setMachines} min={0} allowDecimal={false} />
        <NumberInput label="CPUs" value={cpus} onChange={setCpus} min={0} allowDecimal={false} />
        <NumberInput label="Memory (GiB)" value={memory} onChange={setMemory} min={0} decimalScale={3} />
        <NumberInput label="Volumes (GiB)" value={storage} onChange={setStorage} min={0} allowDecimal={false} />
        <TextInput
          label="Monthly budget"
          placeholder="200 EUR"
          value={money}
          onChange={(event) => setMoney(event.currentTarget.value)}
          error={isMoneyWrong ? 'Enter an amount and a currency, such as 200 EUR.' : undefined}
        />
      </SimpleGrid>
      {warnings.map((warning) => (
        <Alert key={warning} color="yellow" variant="light" role="status">
          {warning}
        </Alert>
      ))}
      <CancelOr onCancel={onClose}>
        <Button type="submit" loading={share.isPending} disabled={account === '' || isInFile || isMoneyWrong}>
          {guest === undefined || guest.hasDeclined ? 'Share' : 'Save'}
        </Button>
      </CancelOr>
    </Form>
  )
}

interface AccountFieldProps {
  readonly value: string
  readonly onChange: (value: string) => void
  readonly error: string | undefined
}

function AccountField({ value, onChange, error }: AccountFieldProps) {
  const { data: groups = { items: [], proven: [] } } = useQuery(groupsQuery)
  return (
    <Autocomplete
      label="Username or group"
      description="Group members share the group’s limits."
      data={[...groups.items.map(referenceOf), ...groups.proven]}
      limit={20}
      value={value}
      onChange={onChange}
      error={error}
      maxLength={400}
      autoCapitalize="none"
      spellCheck={false}
      data-autofocus
    />
  )
}

function numberIn(value: number | string, factor = 1): number | undefined {
  return typeof value === 'number' ? Math.round(value * factor) : undefined
}
