import type { Client } from '../../client.ts'
import type { PresenceOptions, PresenceView } from './hooks-api.ts'
import type { Provided } from './use-client.ts'
import { useLive, type Views } from './use-live.ts'

const MEMBERS: Views<PresenceView<unknown>> = { initial: { members: [], error: undefined } }

export function usePresence(
  provided: Provided<Client>,
  topic: string | null | undefined,
  { join }: PresenceOptions<unknown> = {},
): PresenceView<unknown> {
  const name = topic ?? undefined
  const watched = useLive(provided, name, MEMBERS, async ({ client, own, update }) => {
    const onLost = (error: Error): void => update(() => ({ error }))
    own(
      await client.watchPresence(name as string, ({ members }) => update(() => ({ members })), {
        onLost,
      }),
    )
  })
  const joinKey =
    name === undefined || join === undefined ? undefined : JSON.stringify([name, join])
  const joined = useLive(provided, joinKey, MEMBERS, async ({ client, own, update }) => {
    const onLost = (error: Error): void => update(() => ({ error }))
    own(await client.subscribe(name as string, () => {}, { presence: join, onLost }))
  })
  return joined.error === undefined ? watched : { ...watched, error: joined.error }
}
