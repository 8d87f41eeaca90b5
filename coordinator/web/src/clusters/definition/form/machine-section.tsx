import { Fieldset, SimpleGrid, Text } from '@mantine/core'
import type { FormValues } from '@muster/clusters/definition/definition-form.ts'
import type { FilePath } from '@muster/clusters/definition/edit-definition.ts'
import { formatPricedFlavor } from '@muster/clusters/planning/format-catalog.ts'
import type { PlannedMachines } from '@muster/clusters/planning/plan-deployment.ts'
import { type EditableForm, FormSection, NumberField } from './fields.tsx'

const MIB_PER_GIB = 1024

interface MachineSectionProps {
  readonly form: EditableForm
  readonly planned: readonly PlannedMachines[]
}

/** The size, number and volumes of each service's machines, with the flavor that they get in each cloud. */
export function MachineSection({ form, planned }: MachineSectionProps) {
  return (
    <FormSection title="Machines" lead="Each cloud provides its cheapest machine of at least this size.">
      {form.values.services.map((service, index) => (
        <Fieldset key={service.name} legend={<b>{service.name}</b>} p="sm" bg="transparent">
          <ServiceFields form={form} service={service} path={['services', index]} />
          {form.otherKeys.includes(`${service.name}.flavor.names`) && (
            <Text size="sm" mt="xs">
              The flavors named in the YAML take priority over this size.
            </Text>
          )}
          {planned
            .filter(
              (one) =>
                one.service === service.name &&
                (one.count > 0 || one.reason !== undefined || service.type === 'scalable'),
            )
            .map(({ cloud, flavor, reason }) => (
              <Text key={cloud} size="sm" c={flavor === undefined ? 'red' : 'dimmed'} mt="xs" className="breakable">
                {cloud}: {[flavor && formatPricedFlavor(flavor), reason].filter(Boolean).join(' · ')}
              </Text>
            ))}
        </Fieldset>
      ))}
    </FormSection>
  )
}

interface ServiceFieldsProps {
  readonly form: EditableForm
  readonly service: FormValues['services'][number]
  readonly path: FilePath
}

function ServiceFields({ form, service: { type, min, max, flavor = {}, volumes = [] }, path }: ServiceFieldsProps) {
  const bind = (keys: FilePath, convert = (value: number): number | undefined => value) => ({
    error: form.errorAt([...path, ...keys]),
    onChange: (value: number | undefined) => form.set([...path, ...keys], value === undefined ? value : convert(value)),
  })
  return (
    <SimpleGrid cols={{ base: 2, sm: 3 }} spacing="xs">
      {type === 'scalable' && (
        <>
          <NumberField label="Minimum machines" placeholder="0" initial={min} {...bind(['min'])} />
          <NumberField label="Maximum machines" placeholder="Unlimited" initial={max} {...bind(['max'])} />
        </>
      )}
      <NumberField label="CPUs" placeholder="Any" initial={flavor.cpus} {...bind(['flavor', 'cpus'])} />
      <NumberField
        label="Memory (GiB)"
        placeholder="Any"
        hasDecimals
        initial={flavor.memoryMiB && Number((flavor.memoryMiB / MIB_PER_GIB).toFixed(2))}
        {...bind(['flavor', 'memoryMiB'], (gib) => Math.round(gib * MIB_PER_GIB) || undefined)}
      />
      <NumberField label="Disk (GiB)" placeholder="Any" initial={flavor.diskGiB} {...bind(['flavor', 'diskGiB'])} />
      <NumberField
        label="GPUs"
        placeholder="None"
        initial={flavor.gpus}
        {...bind(['flavor', 'gpus'], (gpus) => gpus || undefined)}
      />
      {volumes.map(({ name, sizeGiB }, index) => (
        <NumberField
          key={name}
          label={name === form.values.home?.volume ? 'Home size (GiB)' : `Volume ${name} (GiB)`}
          placeholder=""
          initial={sizeGiB}
          {...bind(['volumes', index, 'sizeGiB'])}
        />
      ))}
    </SimpleGrid>
  )
}
