/** A drop-down for selecting a cluster. The selection is stored in the URL. */
import { go, link, parameter } from '../address.ts'
import { clusters } from '../data/fabric.ts'
import { named } from '../words.ts'

interface ClusterChoiceProps {
  readonly label: string
  /** The name of the URL parameter. */
  readonly name: string
  /** The label of the option that selects no cluster. */
  readonly none: string
}

export function ClusterChoice({ label, name, none }: ClusterChoiceProps) {
  return (
    <label>
      {label}
      <select
        value={parameter(name) ?? ''}
        onChange={(event) => go(link(null, { [name]: event.currentTarget.value }), true)}
      >
        <option value="">{none}</option>
        {clusters.value.map(({ cluster_id: id }) => (
          <option key={id} value={id}>
            {named(id)}
          </option>
        ))}
      </select>
    </label>
  )
}
