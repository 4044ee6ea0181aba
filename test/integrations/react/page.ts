/** The application that the tests of the hooks load. It shows what each hook returns as JSON. */
import { Activity, createElement as h, type ReactNode, StrictMode, useState } from 'react'
import { createHooks, createLiteHooks } from '../../../src/react.ts'

export interface Shop {
  topics: { 'orders.*': number; lobby: null }
  queues: { exports(rows: number): string }
  workflows: {
    review: { input: null; result: string; output: string; signals: { verdict: string } }
  }
}

interface Props {
  readonly url: string
  /** Which function has created the hooks. It must not change between renders. */
  readonly hooks?: 'full' | 'lite'
  readonly transport?: 'http'
  readonly order?: string | null
  readonly job?: string | null
  readonly user?: string
  readonly run?: string | null
  readonly name?: string
  /** The part of the tree that an `<Activity>` hides. */
  readonly hidden?: 'component' | 'provider'
}

const HOOKS = {
  full: createHooks<Shop>(),
  lite: { ...createLiteHooks<Shop>(), usePresence: () => ({ members: [], error: undefined }) },
}

function Live({ hooks = 'full', job, name, order, run, user }: Props) {
  const { useConnection, useJob, useOutput, usePresence, useSubscription, useWorkflow } =
    HOOKS[hooks]
  const { state } = useConnection()
  const [heard, setHeard] = useState<number[]>([])
  const [gap, setGap] = useState<string>()
  const live = useSubscription(order ? (`orders.${order}` as const) : null)
  const orders = useSubscription(order ? (`orders.${order}` as const) : null, {
    backlogSeconds: 60,
    keep: 3,
    onGap: ({ reason }) => setGap(reason),
    onMessage: ({ payload }) => setHeard((before) => [...before, payload]),
  })
  const lobby = usePresence('lobby', { join: name })
  const { status } = useJob('exports', job)
  const review = useWorkflow('review', run, { user }).status
  const output = useOutput('workflow.review', run, { user })
  const shown = {
    output: run ? [...output.chunks.map((chunk) => chunk.trim()), output.state] : undefined,
    state,
    heard,
    gap: gap ?? null,
    kept: orders.messages.map(({ payload }) => payload),
    isSubscribed: orders.isSubscribed,
    latest: live.latest?.payload,
    members: lobby.members.map(({ data }) => data),
    errors: [orders, lobby].flatMap(({ error }) => error?.message ?? []),
    job: status && { state: status.state, progress: status.progress, result: status.result },
    run: review && { state: review.state, result: review.result },
  }
  return h('pre', null, JSON.stringify(shown))
}

export function app(props: Props) {
  const shown = (part: Props['hidden'], children: ReactNode) =>
    h(Activity, { mode: props.hidden === part ? 'hidden' : 'visible', children })
  const provider = h(
    HOOKS[props.hooks ?? 'full'].MpregProvider,
    { url: props.url, transport: props.transport },
    shown('component', h(Live, props)),
  )
  return h(StrictMode, null, shown('provider', provider))
}

export const { useConnection } = HOOKS.full
