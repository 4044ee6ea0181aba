/**
 * Uses the inspector to find out what a Node.js process is doing. The inspector responds even while
 * a function blocks the event loop, because V8 interrupts the function.
 */
import { setTimeout as sleep } from 'node:timers/promises'

export interface Activity {
  /** The current call stack, innermost function first. It is empty if the process is idle. */
  readonly stack: readonly string[]
  /**
   * The resources that keep the process alive, such as `TCPServerWrap`. They are only listed if the
   * process is not blocked.
   */
  readonly resources: readonly string[]
  /** The functions that used the most CPU time, with their share of it. */
  readonly hottest: readonly { readonly share: number; readonly where: string }[]
}

/**
 * How long to wait for the debugger to pause. A running function is interrupted immediately, so a
 * process that does not pause in this time is idle.
 */
const PAUSE_MS = 1_000
const REPLY_TIMEOUT_MS = 5_000
const HOTTEST_MAX = 10

/**
 * Collects the call stack, the active resources and a CPU profile of a process.
 *
 * @param url The inspector URL that the process prints.
 */
export async function inspectProcess(url: string, sampleSeconds: number): Promise<Activity> {
  const session = await openSession(url)
  try {
    const scripts = new Map<string, string>()
    session.on('Debugger.scriptParsed', ({ scriptId, url: script }) =>
      scripts.set(scriptId as string, script as string),
    )
    const paused = new Promise<readonly Frame[]>((resolve) => {
      session.on('Debugger.paused', ({ callFrames }) => resolve(callFrames as Frame[]))
    })
    await session.ask('Debugger.enable')
    await session.ask('Debugger.pause')
    const frames = await Promise.race([paused, sleep(PAUSE_MS, [] as Frame[])])
    const stack = frames.map(({ functionName, location, url: script }) =>
      locationText(
        functionName,
        script || scripts.get(location.scriptId) || '',
        location.lineNumber,
      ),
    )
    // Disable the debugger, or an idle process would pause as soon as it runs its next function.
    await session.ask('Debugger.disable')
    const resources = frames.length > 0 ? [] : await activeResources(session)
    return { stack, resources, hottest: await profile(session, sampleSeconds) }
  } finally {
    session.close()
  }
}

interface Frame {
  readonly functionName: string
  readonly url: string
  readonly location: { readonly scriptId: string; readonly lineNumber: number }
}

async function activeResources(session: Session): Promise<readonly string[]> {
  const { result } = await session.ask('Runtime.evaluate', {
    expression: 'process.getActiveResourcesInfo()',
    returnByValue: true,
  })
  return ((result as { readonly value?: readonly string[] } | undefined)?.value ??
    []) as readonly string[]
}

interface ProfileNode {
  readonly id: number
  readonly callFrame: {
    readonly functionName: string
    readonly url: string
    readonly lineNumber: number
  }
}

async function profile(session: Session, seconds: number): Promise<Activity['hottest']> {
  await session.ask('Profiler.enable')
  await session.ask('Profiler.start')
  await sleep(1000 * seconds)
  const { profile: recorded } = await session.ask('Profiler.stop')
  const { nodes, samples = [] } = recorded as {
    readonly nodes: readonly ProfileNode[]
    readonly samples?: readonly number[]
  }
  const places = new Map(
    nodes.map(({ callFrame: { functionName, lineNumber, url }, id }) => [
      id,
      locationText(functionName, url, lineNumber),
    ]),
  )
  const counts = new Map<string, number>()
  for (const id of samples)
    counts.set(places.get(id) ?? '', (counts.get(places.get(id) ?? '') ?? 0) + 1)
  return [...counts]
    .sort(([, a], [, b]) => b - a)
    .slice(0, HOTTEST_MAX)
    .map(([where, count]) => ({ share: count / samples.length, where }))
}

/**
 * Formats a source location. The inspector counts lines from 0, but they are shown counting from 1.
 */
function locationText(functionName: string, url: string, line: number): string {
  return `${functionName || '(anonymous)'} ${url}${url === '' ? '' : `:${line + 1}`}`.trim()
}

class Session {
  readonly #socket: WebSocket
  readonly #answers = new Map<number, (result: Record<string, unknown>) => void>()
  readonly #listeners = new Map<string, (parameters: Record<string, unknown>) => void>()
  #last = 0

  /** @param socket A socket that is already open. */
  constructor(socket: WebSocket) {
    this.#socket = socket
    socket.onmessage = ({ data }) => {
      const { id, method, params, result } = JSON.parse(String(data))
      if (id === undefined) this.#listeners.get(method)?.(params)
      else this.#answers.get(id)?.(result ?? {})
    }
  }

  on(event: string, listen: (parameters: Record<string, unknown>) => void): void {
    this.#listeners.set(event, listen)
  }

  ask(method: string, params: object = {}): Promise<Record<string, unknown>> {
    const { promise, reject, resolve } = Promise.withResolvers<Record<string, unknown>>()
    const id = ++this.#last
    const timer = setTimeout(
      () =>
        reject(
          new Error(`the inspector did not answer ${method} within ${REPLY_TIMEOUT_MS / 1000} s`),
        ),
      REPLY_TIMEOUT_MS,
    )
    this.#answers.set(id, resolve)
    this.#socket.send(JSON.stringify({ id, method, params }))
    return promise.finally(() => {
      clearTimeout(timer)
      this.#answers.delete(id)
    })
  }

  close(): void {
    this.#socket.close()
  }
}

async function openSession(url: string): Promise<Session> {
  const socket = new WebSocket(url)
  await new Promise<void>((resolve, reject) => {
    socket.onopen = () => resolve()
    socket.onerror = () => reject(new Error(`the inspector at ${url} does not answer`))
  })
  return new Session(socket)
}
