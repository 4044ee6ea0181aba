/** How did one topic, program, lock or other measured thing do over time? */
import type { ComponentChildren } from 'preact'
import { link, parameter } from '../address.ts'
import { useAnswer } from '../data/answer.ts'
import { faults, problemsOf, problemsOfWork } from '../data/fabric.ts'
import { InvestigateLink } from '../parts/investigation.tsx'
import { queuePath } from '../parts/links.tsx'
import { ProblemList } from '../parts/problem.tsx'
import { isWorkKind, WorkCharts, WorkOfAllKinds } from '../parts/work-charts.tsx'
import { named } from '../words.ts'
import { Missing } from './missing.tsx'
import { OneQueue } from './one-queue.tsx'
import { Hearers } from './topics.tsx'

export function OneTopic({ name }: { readonly name: string }) {
  const problems = problemsOf('topic', name)
  return (
    <>
      <Title name={name} />
      <p class="lead">A topic. Ids in the names of topics are counted together, as *.</p>
      <ProblemList problems={problems} detail="full" isOpen />
      <WorkCharts scope={{ kind: 'publication', name }} marked={problems} />
      {!/[*#]/.test(name) && <Hearers topic={name} />}
    </>
  )
}

export function OneProgram({ name }: { readonly name: string }) {
  return (
    <>
      <Title name={name} />
      <p class="lead">
        {'What this program called, sent, handled and published. '}
        <a href={link('/clients', { q: name })}>Its connections</a>
      </p>
      <WorkOfAllKinds scope={{ program: name }} marked={faults.value} />
    </>
  )
}

export function OneWork({ kind, name }: { readonly kind: string; readonly name: string }) {
  if (kind === 'message') return <QueuesNamed name={name} />
  if (!isWorkKind(kind)) return <Missing what="page" name={`/work/${kind}`} known={[]} />
  const service = parameter('service')
  return (
    <>
      <Title name={name}>
        {service !== undefined && <span class="faint">{` of ${named(service)}`}</span>}
        <InvestigateLink kind={kind} name={name} service={service} />
      </Title>
      <ProblemList problems={problemsOfWork(kind, name, service)} />
      <WorkCharts scope={{ kind, name, service }} marked={faults.value} />
    </>
  )
}

/** Measurements name a queue without its cluster. Usually only one cluster has such a queue. */
function QueuesNamed({ name }: { readonly name: string }) {
  const { answer } = useAnswer('/catalog?type=queues', { query: { limit: 1000 } }, 0).value
  if (answer === undefined) return <p class="lead">Asking the node…</p>
  const clusters = [
    ...new Set(answer.queues.filter((one) => one.name === name).map((one) => one.cluster_id)),
  ]
  const [only] = clusters
  if (only !== undefined && clusters.length === 1) return <OneQueue cluster={only} name={name} />
  return (
    <>
      <Title name={name} />
      <p class="lead">
        {clusters.length === 0 ? 'No node has this queue now.' : 'The queues with this name in: '}
        {clusters.map((cluster) => (
          <span key={cluster}>
            <a href={link(queuePath(`${cluster}/${name}`))}>{named(cluster)}</a>{' '}
          </span>
        ))}
      </p>
      <WorkCharts scope={{ kind: 'message', name }} marked={faults.value} />
    </>
  )
}

function Title({
  children,
  name,
}: {
  readonly name: string
  readonly children?: ComponentChildren
}) {
  return (
    <h1>
      <bdi>{named(name)}</bdi>
      {children}
    </h1>
  )
}
