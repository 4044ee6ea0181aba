/** The application that the tests of the hooks load. It shows what each hook returns as JSON. */
import { createElement as h, StrictMode, useState } from 'react'
import { createHooks } from '../../src/react.ts'

export interface Shop {
  topics: { 'orders.*': number; lobby: null }
  queues: { exports(rows: number): string }
  workflows: { review: { input: null; result: string; signals: { verdict: string } } }
}

interface Props {
  readonly url: string
  readonly order?: string | null
  readonly job?: string | null
  readonly run?: string | null
  readonly name?: string
}

const { MpregProvider, useConnection, useJob, usePresence, useSubscription, useWorkflow } =
  createHooks<Shop>()

function Live({ job, name, order, run }: Props) {
  const { state } = useConnection()
  const [heard, setHeard] = useState<number[]>([])
  const orders = useSubscription(order ? (`orders.${order}` as const) : null, {
    backlogSeconds: 60,
    keep: 3,
    onMessage: ({ payload }) => setHeard((before) => [...before, payload]),
  })
  const { members } = usePresence<string>('lobby', { join: name })
  const { status } = useJob('exports', job)
  const review = useWorkflow('review', run).status
  const shown = {
    state,
    heard,
    kept: orders.messages.map(({ payload }) => payload),
    isSubscribed: orders.isSubscribed,
    members: members.map(({ data }) => data),
    job: status && { state: status.state, progress: status.progress, result: status.result },
    run: review && { state: review.state, result: review.result },
  }
  return h('pre', null, JSON.stringify(shown))
}

export function app(props: Props) {
  return h(StrictMode, null, h(MpregProvider, { url: props.url }, h(Live, props)))
}

export { useConnection }
