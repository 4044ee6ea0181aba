/** Creates the provider and the hooks for one API. */
import { createContext, createElement, type ReactNode, useContext } from 'react'
import type { WhereNamed } from '../client/for-nodes.ts'
import { workflowQueue } from '../client/for-nodes.ts'
import {
  type Api,
  type Client,
  type Contract,
  InvalidOptionError,
  type Message,
} from '../client/index.ts'
import type {
  Connection,
  Hooks,
  JobView,
  PresenceOptions,
  PresenceView,
  ProviderProps,
  SubscriptionOptions,
  SubscriptionView,
} from './hooks-api.ts'
import { useClient } from './use-client.ts'
import { useLatest } from './use-latest.ts'
import { useLive } from './use-live.ts'

const MESSAGES_KEPT = 100
const NO_MESSAGES: SubscriptionView<Message> = {
  messages: [],
  latest: undefined,
  isSubscribed: false,
  error: undefined,
}
const NO_MEMBERS: PresenceView<unknown> = { members: [], error: undefined }
const NO_JOB: JobView<unknown> = { status: undefined, error: undefined }

/** The hooks take their types from the contract, which also validates the events. */
export function createHooks<C extends Contract>(options: { readonly contract: C }): Hooks<C>
/** The hooks take their types from an {@link Api}: `createHooks<Shop>()`. */
export function createHooks<A extends Api = never>(
  ...none: WhereNamed<NoInfer<A>, []>
): Hooks<NoInfer<A>>
/** The hooks accept any name, and their payloads have the type `unknown`. */
export function createHooks(): Hooks<unknown>
export function createHooks({ contract }: { readonly contract?: Contract } = {}): unknown {
  const context = createContext<Connection<Client> | undefined>(undefined)

  function MpregProvider({ children, ...options }: ProviderProps): ReactNode {
    return createElement(context.Provider, { value: useClient({ ...options, contract }) }, children)
  }

  function useConnection(): Connection<Client> {
    const connection = useContext(context)
    if (connection !== undefined) return connection
    throw new InvalidOptionError(
      'this hook needs an <MpregProvider> above its component, from the same call of createHooks',
    )
  }

  return {
    MpregProvider,
    useConnection,
    useSubscription: (patterns: Patterns, options?: SubscriptionOptions<Message>) =>
      useSubscription(useConnection(), patterns, options),
    usePresence: (topic: string | null | undefined, options?: PresenceOptions<unknown>) =>
      usePresence(useConnection(), topic, options),
    useJob: (queue: string, id: string | null | undefined) => useJob(useConnection(), queue, id),
    useWorkflow: (name: string, id: string | null | undefined) =>
      useJob(useConnection(), workflowQueue(name), id),
  }
}

type Patterns = string | readonly string[] | null | undefined

function useSubscription(
  connection: Connection<Client>,
  patterns: Patterns,
  options: SubscriptionOptions<Message> = {},
): SubscriptionView<Message> {
  const latest = useLatest(options)
  const list = [patterns ?? []].flat()
  const key = list.length === 0 ? undefined : JSON.stringify(list)
  return useLive(connection, key, NO_MESSAGES, async ({ client, own, signal, update }) => {
    function receive(message: Message): void {
      if (signal.aborted) return
      const { keep = MESSAGES_KEPT, onMessage } = latest.current
      update(({ messages }) => ({
        latest: message,
        messages: keep > 0 ? [...messages, message].slice(-keep) : messages,
      }))
      onMessage?.(message)
    }
    const onLost = (error: Error): void => update(() => ({ error, isSubscribed: false }))
    own(await client.subscribe(list, receive, { backlogSeconds: options.backlogSeconds, onLost }))
    update(({ error }) => ({ isSubscribed: error === undefined }))
  })
}

function usePresence(
  connection: Connection<Client>,
  topic: string | null | undefined,
  { join }: PresenceOptions<unknown> = {},
): PresenceView<unknown> {
  const name = topic ?? undefined
  const watched = useLive(connection, name, NO_MEMBERS, async ({ client, own, update }) => {
    const onLost = (error: Error): void => update(() => ({ error }))
    own(
      await client.watchPresence(name as string, ({ members }) => update(() => ({ members })), {
        onLost,
      }),
    )
  })
  const joinKey =
    name === undefined || join === undefined ? undefined : JSON.stringify([name, join])
  const joined = useLive(connection, joinKey, NO_MEMBERS, async ({ client, own, update }) => {
    const onLost = (error: Error): void => update(() => ({ error }))
    own(await client.subscribe(name as string, () => {}, { presence: join, onLost }))
  })
  return joined.error === undefined ? watched : { ...watched, error: joined.error }
}

function useJob(
  connection: Connection<Client>,
  queue: string,
  id: string | null | undefined,
): JobView<unknown> {
  const key = id === null || id === undefined ? undefined : JSON.stringify([queue, id])
  return useLive(connection, key, NO_JOB, async ({ client, signal, update }) => {
    for await (const status of client.job(queue, id as string).watch({ signal }))
      update(() => ({ status }))
  })
}
