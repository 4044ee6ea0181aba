/**
 * Kills a process with queues at random moments, and compares the stored messages with the replies
 * that its clients had received.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { LocalQueueStorage } from '../../../src/jobs/storage/index.ts'
import { openInThread } from '../../node/storage/in-thread.ts'
import { bundle } from './bundle.ts'
import { DIRECT, openQueues, optionsIn, QUEUES } from './killed-queues.ts'

export interface Verdict {
  accepted: number
  acknowledged: number
  /** The violations, each with the key of its message. */
  readonly wrong: string[]
}

const LIFETIME_MS_MAX = 150
/**
 * The range of message numbers for each run. It is larger than the number of messages that a run
 * sends.
 */
const NUMBERS_PER_RUN = 1_000_000

export async function killRepeatedly(times: number): Promise<Verdict> {
  const directory = mkdtempSync(join(tmpdir(), 'mpreg-kill-'))
  const told = {
    sent: new Set<string>(),
    acknowledging: new Set<string>(),
    acknowledged: new Set<string>(),
  }
  const wrong: string[] = []
  const keyOrder = createOrder(wrong)
  try {
    const script = await bundle(
      fileURLToPath(import.meta.resolve('./killed-writer.ts')),
      `${directory}.code`,
    )
    for (let time = 0; time < times; time++) {
      const synchronous = time % 2 === 0 ? 'FULL' : 'NORMAL'
      for (const line of await killedOutput(
        script,
        directory,
        synchronous,
        time * NUMBERS_PER_RUN,
        time % 4 < 2 ? 'working' : 'started',
      )) {
        const [what, ...keys] = line.split(' ')
        for (const key of keys) {
          told[what as keyof typeof told].add(key)
          if (what === 'acknowledging' && key.startsWith('keyed/'))
            keyOrder.next(key.split('/')[1] as string, key)
        }
      }
      const there = await left(directory, wrong)
      for (const key of there) if (told.acknowledged.has(key)) wrong.push(`came back: ${key}`)
      for (const key of told.sent)
        if (!there.has(key) && !told.acknowledging.has(key)) wrong.push(`lost: ${key}`)
    }
    return { accepted: told.sent.size, acknowledged: told.acknowledged.size, wrong }
  } finally {
    for (const suffix of ['', '.txt', '.code'])
      rmSync(directory + suffix, { recursive: true, force: true })
  }
}

/**
 * Runs the writer, and kills it shortly after it has printed `word`.
 *
 * @returns The complete lines of its log. The last line is dropped, because it may be truncated.
 */
async function killedOutput(
  script: string,
  directory: string,
  synchronous: string,
  first: number,
  word: string,
): Promise<string[]> {
  const file = `${directory}.txt`
  const child = spawn(process.execPath, [script, directory, synchronous, file, `${first}`], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const closed = once(child, 'close')
  let printed = ''
  child.stdout.setEncoding('utf8').on('data', (part: string) => {
    const isKnown = printed.includes(word)
    printed += part
    if (!isKnown && printed.includes(word))
      setTimeout(() => child.kill('SIGKILL'), Math.random() * LIFETIME_MS_MAX)
  })
  await closed
  return readFileSync(file, 'utf8').split('\n').slice(0, -1)
}

/**
 * Returns the keys of all stored messages, and checks that each occurs once and in the right order.
 */
async function left(directory: string, wrong: string[]): Promise<Set<string>> {
  const storage = openInThread(optionsIn(directory, 'FULL'))
  const there = new Set<string>()
  function find(key: string): void {
    if (there.has(key)) wrong.push(`twice: ${key}`)
    there.add(key)
  }

  for (const key of keyedMessages(storage)) find(key)
  const queues = openQueues(storage)
  for (const queue of [...QUEUES, DIRECT]) {
    if (queue === 'keyed') continue
    const order = createOrder(wrong)
    for (;;) {
      const messages = (await queues.get(queue)?.receive({ subscriberId: 'w', max: 1_000 })) ?? []
      if (messages.length === 0) break
      for (const { attempt, payload } of messages) {
        const key = payload.parse() as string
        find(key)
        const [, lane, priority] = key.split('/')
        // Redelivered messages come first, so their order is checked separately.
        order.next(`${lane}/${priority}/${attempt > 1}`, key)
      }
    }
  }
  queues.close()
  await storage.close()
  return there
}

/**
 * Reads the keyed queue directly from storage, because a consumer would receive only the first
 * message of each key.
 */
function keyedMessages(storage: LocalQueueStorage): string[] {
  if (!storage.now.queues.queues().some(({ name }) => name === 'keyed')) return []
  const keys: string[] = []
  for (;;) {
    const { messages } = storage.now.queues.take('keyed', 1_000, Date.now())
    if (messages.length === 0) return keys
    for (const { body } of messages) keys.push(JSON.parse(body.slice(body.indexOf('\n'))) as string)
  }
}

/**
 * Creates an order check. It reports a key whose number is lower than that of the previous key in
 * the same sequence (`line`).
 */
function createOrder(wrong: string[]): { next(line: string, key: string): void } {
  const last = new Map<string, number>()
  return {
    next(line, key) {
      const n = Number(key.split('/').at(-1))
      if (n < (last.get(line) ?? 0)) wrong.push(`out of order: ${key}`)
      last.set(line, n)
    },
  }
}
