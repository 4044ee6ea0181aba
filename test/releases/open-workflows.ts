/** The workflows whose runs open-work.ts leaves open. */
import type * as Mpreg from '../../src/index.ts'

export interface Link {
  readonly workflow: 'family' | 'relative'
  readonly detached?: boolean
  /** The parent ends without its child. */
  readonly isLeft?: boolean
  /** The parent waits for two children at once. */
  readonly hasTwin?: boolean
}

export interface Family {
  readonly key: string
  /** The descendants of this run, one for each generation. */
  readonly links: readonly Link[]
  /** The generation that waits for the signal `go`. This run is number 0. */
  readonly gate: number
}

const SLEEP_MS = 2_000
export const QUICK_RETURN = { defaultVisibilityTimeoutSeconds: 5 }

/** Defines the workflows. Each step gives the id of its run and its own name to `record`. */
export async function workOn(
  application: Mpreg.Node,
  record: (effect: string) => void,
): Promise<void> {
  const effect = (run: Mpreg.RunContext, name: string) =>
    run.step(name, () => record(`${run.id} ${name}`))

  async function family(run: Mpreg.RunContext, { gate, key, links }: Family) {
    await effect(run, 'begin')
    if (gate === 0) await run.waitFor('go')
    const [link, ...others] = links
    if (link !== undefined) {
      const children = namesOfChildren(link).map((name, at) =>
        run.child(
          name,
          link.workflow,
          { key, links: others, gate: at === 0 ? gate - 1 : -1 } satisfies Family,
          { id: `${run.id}.${name}`, fairKey: key, detached: link.detached },
        ),
      )
      if (!link.isLeft) await Promise.all(children)
    }
    await effect(run, 'end')
    return run.id
  }
  async function sleeper(run: Mpreg.RunContext) {
    const fromMs = await run.now('from')
    await run.sleep('rest', SLEEP_MS)
    await effect(run, 'wake')
    return (await run.now('to')) - fromMs >= SLEEP_MS
  }
  async function account(run: Mpreg.RunContext, balance: number) {
    const { name, value } = await run.waitFor(['deposit', 'close'])
    if (name === 'close') return balance
    await effect(run, `book ${value}`)
    return run.continueAsNew(balance + Number(value))
  }
  async function draft(run: Mpreg.RunContext, cleanupWaits: boolean) {
    await effect(run, 'begin')
    try {
      return await run.waitFor('go')
    } finally {
      await run.shield(async (own) => {
        await effect(own, 'tidy')
        if (cleanupWaits) await own.waitFor('tidied')
        await effect(own, 'end')
      })
    }
  }
  const printer = (run: Mpreg.RunContext, queue: string) => run.job('print', queue, 'of a run')

  const options = { queue: QUICK_RETURN, onError() {} }
  const limited = { ...options, queue: { ...QUICK_RETURN, maxOpenPerKey: 1 } }
  const workers = [
    application.workflow('family', family, limited),
    application.workflow('relative', family, limited),
    application.workflow('sleeper', sleeper, options),
    application.workflow('account', account, options),
    application.workflow('draft', draft, options),
    application.workflow('printer', printer, options),
  ]
  await Promise.all(workers.map(({ ready }) => ready))
}

export function namesOfChildren({ hasTwin }: Link): string[] {
  return hasTwin ? ['child', 'twin'] : ['child']
}
