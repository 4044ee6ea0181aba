/** This page shows which settings differ between the nodes of this cluster. */
import type { SettingDifference } from '../../../src/core/wire/monitoring/management-settings.ts'
import { useAnswer } from '../data/answer.ts'
import { nameOf } from '../data/fabric.ts'
import { Asked } from '../parts/asked.tsx'
import { Name } from '../parts/links.tsx'
import { Listing } from '../parts/listing.tsx'
import { valueText } from '../parts/node-settings.tsx'
import { named, visible } from '../words.ts'

const EVERY_MS = 10_000

export function ComparedSettings() {
  const state = useAnswer('/settings/differences', {}, EVERY_MS)
  return (
    <>
      <h1>Settings of the nodes</h1>
      <p class="lead">
        What differs between the nodes of this cluster. Secrets are hidden, and not compared.
      </p>
      <Asked state={state.value}>
        {({ differences, unknown }) => (
          <>
            {unknown.length > 0 && (
              <p class="warn">{`These nodes are not compared, because they do not answer: ${unknown.map((id) => named(nameOf(id))).join(', ')}.`}</p>
            )}
            <Differences
              title="Differences"
              none="The nodes that answer have the same settings."
              rows={differences.filter((one) => !one.by_nature)}
            />
            <Differences
              title="Each node has its own"
              none="None."
              rows={differences.filter((one) => one.by_nature)}
            />
          </>
        )}
      </Asked>
    </>
  )
}

interface DifferencesProps {
  readonly title: string
  readonly none: string
  readonly rows: readonly SettingDifference[]
}

function Differences({ none, rows, title }: DifferencesProps) {
  return (
    <Listing title={title} none={none} heads={[['Setting', 'w-name'], ['Value'], ['Nodes']]}>
      {rows.flatMap(({ name, values }) =>
        values.map(({ nodes, value }, at) => (
          <tr key={`${name} ${at}`}>
            <td class="wrap">
              {at === 0 ? visible(name) : <span class="unseen">{visible(name)}</span>}
            </td>
            <td class="wrap">
              <code>{valueText(value)}</code>
            </td>
            <td class="wrap">
              {nodes.flatMap((id, index) => [
                index > 0 && ', ',
                <Name key={id} kind="node" id={id} />,
              ])}
            </td>
          </tr>
        )),
      )}
    </Listing>
  )
}
