/**
 * The actions on the nodes and queues of a model. Like the actions of a real node, they support dry
 * runs, confirmation by repeating the name, and undo.
 */
import type {
  ActionCall,
  ClientRow,
  DeadLetterRow,
  ManagementRole,
  NodeRow,
  OfferedAction,
  Silence,
  TokenRow,
} from '../../../src/core/wire/index.ts'
import type { ModelFabric } from './model-fabric.ts'

type Body = Readonly<Record<string, unknown>>
type Queue = ModelFabric['queues'][number]

const LETTERS_INPUT = {
  type: 'object',
  properties: {
    message_ids: {
      type: 'array',
      items: { type: 'string' },
      description: 'Only these messages',
    },
    error: { type: 'string', description: 'Only messages with this error' },
  },
}

function offered(
  subject: string,
  name: string,
  title: string,
  more: Partial<OfferedAction> = {},
): OfferedAction {
  return {
    ...{ subject, name, title, description: `${title}, as an example`, permission: 'operate' },
    ...{ confirm: false, input: { type: 'object', properties: {} } },
    ...{ offered_when: null, undone_by: null },
    ...more,
  }
}

const MINUTES = {
  type: 'object',
  properties: { minutes: { type: 'integer', minimum: 1, description: 'How long' } },
}

const ACTIONS: readonly OfferedAction[] = [
  offered('problem', 'acknowledge', 'Acknowledge', {
    permission: 'acknowledge',
    input: MINUTES,
    offered_when: { member: 'acknowledged', values: [false] },
  }),
  offered('problem', 'unacknowledge', 'Withdraw', {
    permission: 'acknowledge',
    offered_when: { member: 'acknowledged', values: [true] },
  }),
  ...(['node', 'cluster', 'kind'] as const).flatMap((subject) => [
    offered(subject, 'silence', `Silence this ${subject}`, {
      ...{ permission: 'acknowledge', input: MINUTES, needs_reason: true },
      offered_when: { member: 'silenced', values: [false] },
    }),
    offered(subject, 'unsilence', 'End the silence', {
      permission: 'acknowledge',
      offered_when: { member: 'silenced', values: [true] },
    }),
  ]),
  offered('node', 'drain', 'Drain', {
    offered_when: { member: 'status', values: ['healthy', 'degraded', 'critical'] },
    undone_by: 'undrain',
  }),
  offered('node', 'undrain', 'Let it work again', {
    offered_when: { member: 'status', values: ['drained'] },
    undone_by: 'drain',
  }),
  offered('node', 'reload-settings', 'Read the settings again'),
  offered('token', 'create', 'Create a token', {
    permission: 'administer',
    input: {
      type: 'object',
      properties: {
        role: { enum: ['reader', 'operator', 'admin'], default: 'reader', description: 'Role' },
        days: { type: 'integer', default: 30, description: 'How long it lasts' },
      },
    },
  }),
  offered('service', 'withdraw', 'Withdraw'),
  offered('client', 'disconnect', 'Disconnect'),
  offered('token', 'revoke', 'Revoke', { permission: 'administer' }),
  offered('queue', 'redrive', 'Send back', { input: LETTERS_INPUT }),
  offered('queue', 'move', 'Move messages', {
    input: {
      type: 'object',
      required: ['to'],
      properties: {
        to: { type: 'string', description: 'Name of the other queue' },
        dead_letters: { type: 'boolean', description: 'Dead letters' },
        ...LETTERS_INPUT.properties,
      },
    },
  }),
  offered('queue', 'purge', 'Empty', {
    confirm: true,
    permission: 'administer',
    input: {
      type: 'object',
      properties: { older_than_seconds: { type: 'integer', description: 'Only older messages' } },
    },
  }),
]

export interface Answer {
  readonly status: number
  readonly body: object
}

export class ModelActions {
  /** The request bodies of the actions that were executed, excluding dry runs. */
  readonly taken: Body[] = []
  readonly tokens: TokenRow[] = []
  silences: readonly Silence[]
  /** The model has one client, until an action disconnects it. */
  #hasClient = true
  readonly #fabric: ModelFabric
  readonly #role: ManagementRole
  readonly #letters = new Map<string, readonly DeadLetterRow[]>()

  constructor(fabric: ModelFabric, role: ManagementRole) {
    this.#fabric = fabric
    this.#role = role
    const now = Date.now() / 1000
    this.silences =
      fabric.nodes.length < MANY_NODES
        ? []
        : [
            ...(['cluster', 'kind'] as const).map((subject) => ({
              ...{ subject, id: subject === 'kind' ? 'certificate_expiring' : 'ml' },
              ...{ by: 'ada, from 10.0.0.7', reason: 'new disks, until all are in' },
              ...{ at: now, until: now + 7_200 },
            })),
          ]
  }

  list(): readonly OfferedAction[] {
    if (this.#role === 'reader') return []
    return ACTIONS.filter(({ permission }) => permission !== 'administer' || this.#role === 'admin')
  }

  clients(): object {
    const { cluster_id = '', name = '', node_id = '' } = this.#fabric.nodes[0] ?? {}
    const since = Date.now() / 1000 - 4_000
    const held = { queue: 'mails', node_id, consumer: 'mailer', messages: 3, since }
    const client: ClientRow = {
      ...{ client_id: `ws-7-t@${node_id}`, node_id, node_name: name, cluster_id },
      ...{ address: '10.0.0.7:54321', program: 'mailer 4711 on host-3', credential: 'shop' },
      ...{ connected_at: since, subscriptions: 2, calls: 1, in_hand: [held] },
    }
    const clients = this.#hasClient ? [client] : []
    const total = clients.length
    return { clients, connected: total, asked: 1, answered: 1, page: { limit: 1, total } }
  }

  /** @param id The queue, as `CLUSTER/NAME`. */
  deadLetters(id: string, error: string | null): object | undefined {
    const queue = this.#fabric.queues.find((one) => `${one.cluster_id}/${one.name}` === id)
    if (queue === undefined) return undefined
    const all = this.#lettersOf(queue)
    const letters = all.filter((one) => error === null || one.error === error)
    return {
      dead_letters: letters.slice(0, 100),
      errors: [...Map.groupBy(all, (one) => one.error)].map(([text, some]) => ({
        error: text,
        count: some.length,
        last_at: some.at(-1)?.died_at ?? null,
      })),
      page: { limit: 100, next_cursor: null, total: letters.length },
    }
  }

  #lettersOf(queue: Queue): readonly DeadLetterRow[] {
    const key = `${queue.cluster_id}/${queue.name}`
    const known = this.#letters.get(key)
    if (known !== undefined) return known
    const now = Date.now() / 1000
    const letters = Array.from({ length: queue.dead_letters }, (_, at) => ({
      ...{ message_id: `m-${at + 1}`, topic: 'mails.new', attempts: 4, headers: {}, is_cut: false },
      ...{ payload: JSON.stringify({ to: `ada+${at + 1}@example.org` }), reason: 'Max retries' },
      ...{ sent_at: now - 4_000 + at, died_at: now - 3_900 + at, consumers: ['mailer'] },
      error: at % 4 === 3 ? 'no such customer' : 'SMTP 550 mailbox unavailable',
    }))
    this.#letters.set(key, letters)
    return letters
  }

  /**
   * @param pathname The path, as `/SUBJECT/ID/ACTION`.
   * @returns The response, or undefined if the action or its target does not exist.
   */
  act(pathname: string, isDryRun: boolean, body: Body): Answer | undefined {
    const [, subject = '', ...rest] = pathname.split('/')
    const name = rest.at(-1)
    const id = rest.slice(0, -1).join('/')
    if (subject === 'audit') return this.#revert(id, isDryRun, body)
    const action = this.list().find((one) => one.subject === subject && one.name === name)
    if (action === undefined) return undefined
    const asked = { id, isDryRun, body }
    if (!isDryRun) this.taken.push(body)
    const confirm = action.confirm ? (id.split('/').at(-1) ?? null) : null
    if (!isDryRun && confirm !== null && body.confirm !== confirm)
      return refused(428, 'to confirm, repeat the name as "confirm"')
    // The first node has the only link to another cluster.
    const isNeeded = name === 'drain' && id === this.#fabric.nodes[0]?.node_id
    if (isNeeded && body.force !== true)
      return refused(409, 'alpha-01: it has the only link to cluster beta', 'force_needed')
    if (subject === 'client' && !isDryRun) this.#hasClient = false
    if (['client', 'service', 'token'].includes(subject)) return this.#actOnToken(action, asked)
    const done = this.#actOn(action, asked)
    if (done === undefined) return undefined
    const { summary, undo } = done
    const recordId = isDryRun ? null : this.#record(summary, undo, body)
    return {
      status: 200,
      body: {
        ...{ status: isDryRun ? 'dry_run' : 'applied', summary, details: {}, confirm },
        ...{ audit_id: recordId, undo: isDryRun ? null : undo },
        command: `mpreg ${subject} ${name} ${id}`,
      },
    }
  }

  #actOn(action: OfferedAction, asked: Asked): Done | undefined {
    if (action.subject === 'problem') return this.#acknowledge(action, asked)
    if (action.name.endsWith('silence')) return this.#silence(action, asked)
    return action.subject === 'node'
      ? this.#setDrained(action, asked)
      : this.#actOnQueue(action, asked)
  }

  #silence({ name, subject }: OfferedAction, { body, id, isDryRun }: Asked): Done {
    const isBegun = name === 'silence'
    const summary = `Problems of ${id} notify ${isBegun ? 'nobody' : 'people again'}`
    if (isDryRun) return { summary, undo: null }
    const at = Date.now() / 1000
    const silence = {
      ...{ subject: subject as Silence['subject'], id, at, until: at + 3_600 },
      ...{ by: 'this machine', reason: String(body.reason) },
    }
    const others = this.silences.filter((one) => one.subject !== subject || one.id !== id)
    this.silences = isBegun ? [silence, ...others] : others
    const { problems } = this.#fabric
    for (const [place, { silenced: _, ...problem }] of problems.entries())
      problems[place] = isBegun && problem.code === id ? { ...problem, silenced: silence } : problem
    return { summary, undo: isBegun ? callOf(subject, id, 'unsilence') : null }
  }

  #acknowledge({ name }: OfferedAction, { body, id, isDryRun }: Asked): Done | undefined {
    const { problems } = this.#fabric
    const at = problems.findIndex((one) => one.id === id)
    const problem = problems[at]
    if (problem === undefined) return undefined
    const now = Date.now() / 1000
    const { minutes, reason: note } = body as { minutes?: number; reason?: string }
    const acknowledged = {
      ...{ at: now, by: 'this machine' },
      ...(note && { note }),
      ...(minutes && { until: now + minutes * 60 }),
    }
    const isKnown = name === 'acknowledge'
    if (!isDryRun) problems[at] = { ...problem, acknowledged: isKnown ? acknowledged : null }
    const summary = isKnown ? 'Others see that you know of it' : 'It counts as new again'
    return { summary, undo: isKnown ? callOf('problem', id, 'unacknowledge') : null }
  }

  #actOnToken({ name }: OfferedAction, { body, id, isDryRun }: Asked): Answer {
    const now = Date.now() / 1000
    const at = this.tokens.findIndex((one) => one.token_id === id)
    const known = this.tokens[at]
    if (!isDryRun && known !== undefined) this.tokens[at] = { ...known, revoked_at: now }
    if (!isDryRun && name === 'create')
      this.tokens.push({
        ...{ token_id: `t-${this.tokens.length + 1}`, name: id, role: body.role as 'operator' },
        ...{ created_at: now, created_by: 'ada', expires_at: now + 30 * 86_400, used_at: null },
        ...{ revoked_at: null, revoked_by: null },
      })
    const details = name === 'create' && !isDryRun ? { token: 'secret-of-anna' } : {}
    return {
      status: 200,
      body: {
        ...{ status: isDryRun ? 'dry_run' : 'applied', summary: `${name} ${id}`, details },
        ...{ audit_id: null, undo: null, confirm: null, command: `mpreg token ${name} ${id}` },
      },
    }
  }

  #revert(id: string, isDryRun: boolean, body: Body): Answer | undefined {
    const { changes } = this.#fabric
    const change = changes.find((one) => one.event_id === id)
    if (!change?.undo_call) return undefined
    if (change.taken_back !== undefined) return refused(409, 'ada has already undone it')
    const { action, id: target, input, subject } = change.undo_call
    const answer = this.act(`/${subject}/${target}/${action}`, isDryRun, { ...input, ...body })
    const by = { id: 'later', at: Date.now() / 1000, actor: 'ada' }
    if (!isDryRun && answer?.status === 200)
      changes[changes.indexOf(change)] = { ...change, taken_back: by }
    return answer
  }

  /** @returns The id of the new audit record. */
  #record(text: string, undo: ActionCall | null, { reason }: Body): string {
    const { changes } = this.#fabric
    const id = `done-${changes.length}`
    changes.unshift({
      ...{ event_id: id, type: 'audit', at: Date.now() / 1000, text },
      ...{ subjects: [], cluster_id: null, node_id: null, count: 1, actor: 'this machine' },
      ...{ undo: undo?.command ?? null, problem_id: null, undo_call: undo },
      reason: typeof reason === 'string' ? reason : null,
    })
    return id
  }

  #setDrained({ name, undone_by: back }: OfferedAction, { id, isDryRun }: Asked): Done | undefined {
    const { nodes } = this.#fabric
    const at = nodes.findIndex((node) => node.node_id === id)
    const node = nodes[at]
    if (node === undefined) return undefined
    if (name === 'reload-settings')
      return { summary: `${node.name} takes up log_level`, undo: null }
    const isOut = name === 'drain'
    if (!isDryRun) nodes[at] = { ...node, status: isOut ? 'drained' : 'healthy' } as NodeRow
    const undo = callOf('node', id, back ?? '')
    return {
      summary: isOut
        ? `${node.name} gets no new work, and ends what it has begun`
        : `${node.name} takes work again`,
      undo,
    }
  }

  #actOnQueue({ name }: OfferedAction, { body, id, isDryRun }: Asked): Done | undefined {
    const { queues } = this.#fabric
    const at = queues.findIndex((one) => `${one.cluster_id}/${one.name}` === id)
    const queue = queues[at]
    if (queue === undefined) return undefined
    if (name === 'purge') {
      if (!isDryRun) queues[at] = { ...queue, waiting: 0 }
      return { summary: `${queue.waiting} messages are deleted`, undo: null }
    }
    const ids = body.message_ids as readonly string[] | undefined
    const isMeant = (one: DeadLetterRow): boolean =>
      ids?.includes(one.message_id) ?? (body.error === undefined || one.error === body.error)
    if (name === 'move' && body.dead_letters !== true) {
      if (!isDryRun) queues[at] = { ...queue, waiting: 0 }
      return { summary: `${queue.waiting} messages go to ${body.to}`, undo: null }
    }
    const letters = this.#lettersOf(queue)
    const left = letters.filter((one) => !isMeant(one))
    const count = letters.length - left.length
    if (!isDryRun) {
      this.#letters.set(id, left)
      queues[at] = { ...queue, dead_letters: left.length, waiting: queue.waiting + count }
    }
    return { summary: `${count} messages go back to ${queue.name}`, undo: null }
  }
}

const MANY_NODES = 100

interface Asked {
  readonly id: string
  readonly isDryRun: boolean
  readonly body: Body
}

interface Done {
  readonly summary: string
  readonly undo: ActionCall | null
}

function callOf(subject: string, id: string, action: string): ActionCall {
  return { subject, id, action, input: {}, command: `mpreg ${subject} ${action} ${id}` }
}

function refused(status: number, message: string, reason?: 'force_needed'): Answer {
  return { status, body: { error: { code: 'refused', message, ...(reason && { reason }) } } }
}
