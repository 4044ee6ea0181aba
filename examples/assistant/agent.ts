/**
 * The agent. Each model call and each tool call is a step, so any replica can continue an answer.
 */
import type { EndedRun, OutputWriter, TypedNode } from '../../src/index.ts'
import type { Approval, contract, Turn } from './contract.ts'
import { generate, type Message, type ToolCall } from './model.ts'
import { holdRefund, listTurns, payRefund, releaseHold, saveTurn, trackOrder } from './services.ts'

const ROUNDS_MAX = 8
const REMEMBERED_TURNS = 5
const APPROVAL_MS = 15 * 60_000
/** All replicas and both workflows share this limit. */
const MODEL = { limit: { name: 'model', perSecond: 5, concurrency: 20 }, timeoutMs: 600_000 }

export function runAgent(node: TypedNode<typeof contract>): void {
  node.workflow(
    'answer',
    async (run, { question, user }) => {
      const history = await run.step('history', () => historyOf(user))
      const messages: Message[] = [...history, { role: 'user', text: question }]
      let answer = ''
      for (let round = 0; round < ROUNDS_MAX; round++) {
        const { calls, text } = await run.step(
          `model-${round}`,
          ({ output, signal }) => reply(messages, signal, output),
          MODEL,
        )
        answer += text
        if (calls.length === 0) break
        messages.push({ role: 'assistant', text })
        for (const [at, call] of calls.entries())
          messages.push({ role: 'tool', text: await callTool(`${call.tool}-${round}-${at}`, call) })
      }
      await run.step('save', () => saveTurn(user, { runId: run.id, question, answer }))

      function callTool(step: string, { input, tool }: ToolCall): Promise<string> {
        switch (tool) {
          case 'track':
            return run.step(step, () => trackOrder(input))
          case 'research':
            return run.child(step, 'research', input)
          case 'refund':
            return refund(step, input)
        }
      }

      async function refund(step: string, order: string): Promise<string> {
        const key = `${run.id}/${step}`
        try {
          await run.step(`${step}-hold`, () => holdRefund(key, order))
          run.reportProgress({ step, order } satisfies Approval)
          const isApproved = await approval(step)
          run.reportProgress(null)
          if (!isApproved) return `Order ${order} was not refunded.`
          // The answer mentions the payment even if it is stopped before the model does so.
          const receipt = `[Refund for order ${order} paid]\n`
          await run.shield((run) =>
            run.step(`${step}-pay`, async ({ output }) => {
              await payRefund(key, order)
              await output.write(receipt)
            }),
          )
          answer += receipt
          return `Order ${order} is refunded.`
        } finally {
          // This also runs after Stop, and when a new question supersedes the run.
          await run.shield((run) => run.step(`${step}-release`, () => releaseHold(key)))
        }
      }

      /** Skips decisions on earlier refunds, which came too late or from a second click. */
      async function approval(step: string): Promise<boolean> {
        for (let wait = 0; ; wait++) {
          const options = { step: `${step}-approval-${wait}`, timeoutMs: APPROVAL_MS }
          const decision = await run.waitFor('approval', options)
          if (decision === undefined) return false
          if (decision.step === step) return decision.isApproved
        }
      }
    },
    {
      queue: { maxOpenPerKey: 2 },
      onCancelled: (run) => saveUnfinished(node, run, { isStopped: true }),
      onFailed: (run) => saveUnfinished(node, run, { hasFailed: true }),
    },
  )

  node.workflow('research', async (run, subject) => {
    const messages: Message[] = [{ role: 'user', text: `Summarize our rules on ${subject}.` }]
    return (await run.step('model', ({ signal }) => reply(messages, signal), MODEL)).text
  })
}

/** Saves what the user has seen, because the run and its output are pruned after a day. */
async function saveUnfinished(
  node: TypedNode<typeof contract>,
  { id: runId, input: { question, user } }: EndedRun<{ question: string; user: string }>,
  ending: Pick<Turn, 'hasFailed' | 'isStopped'>,
): Promise<void> {
  let answer = ''
  for await (const event of node.workflows.get('answer', runId).output())
    if (event.type === 'chunk') answer += event.value
  await saveTurn(user, { runId, question, answer, ...ending })
}

async function reply(
  messages: readonly Message[],
  signal: AbortSignal,
  output?: OutputWriter<string>,
) {
  let text = ''
  const calls: ToolCall[] = []
  for await (const part of generate(messages, signal)) {
    if (typeof part === 'string') {
      text += part
      await output?.write(part)
    } else calls.push(part)
  }
  return { text, calls }
}

async function historyOf(user: string): Promise<Message[]> {
  return (await listTurns(user))
    .slice(-REMEMBERED_TURNS)
    .flatMap(({ answer, question }): Message[] =>
      !answer
        ? []
        : [
            { role: 'user', text: question },
            { role: 'assistant', text: answer },
          ],
    )
}
