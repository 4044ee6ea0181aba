/** Tests runs that wait for each other's slots, for every kind of queue storage. */
import { expect, it } from 'vitest'
import type { Job, RunContext } from '../../../../src/index.ts'
import { define, sender, suspended, uniqueName } from '../flows.ts'

const OPTIONS = { queue: { maxOpenPerKey: 1 } } as const

/** Names the workflow and the key of the run's child. */
type Other = { workflow: string; fairKey: string } | null

async function callOther(run: RunContext, other: Other): Promise<unknown> {
  if (other === null) return 'done'
  await run.waitFor('go')
  return run.child('other', other.workflow, null, { fairKey: other.fairKey })
}

/** Starts two runs that each have a slot, and then need that of the other. */
async function crossed(...sides: NonNullable<Other>[]): Promise<Job[]> {
  const runs: Job[] = []
  for (const [at, { fairKey, workflow }] of sides.entries())
    runs.push(await sender.workflows.start(workflow, sides[1 - at], { fairKey }))
  for (const run of runs) {
    while (!(await sender.jobs.details(run.queue, run.id))?.steps.length) await suspended(run)
  }
  for (const [at, { workflow }] of sides.entries())
    await sender.workflows.get(workflow, runs[at]?.id ?? '').signal('go', null)
  return runs
}

async function outcomes(runs: readonly Job[]): Promise<unknown[]> {
  const all = runs.map((run) => run.result().catch(({ message }: Error) => message))
  return (await Promise.all(all)).toSorted((a, b) => Number(b === 'done') - Number(a === 'done'))
}

export function deadlockPromises(): void {
  it('between two workflows cost one child, whose error names the runs', async () => {
    const [a, b] = [await define(callOther, OPTIONS), await define(callOther, OPTIONS)]
    const runs = await crossed(...[a, b].map(({ name }) => ({ workflow: name, fairKey: 'north' })))
    const [first, second] = await outcomes(runs)
    expect(first).toBe('done')
    for (const part of ['deadlock', a.name, b.name, ...runs.map(({ id }) => id)])
      expect(second).toContain(part)
  })

  it('between two keys of one workflow end, and the failed run can be retried', async () => {
    const { name: workflow } = await define(callOther, OPTIONS)
    const runs = await crossed({ workflow, fairKey: 'north' }, { workflow, fairKey: 'south' })
    expect(await outcomes(runs)).toEqual(['done', expect.stringContaining('deadlock')])
    for (const run of runs) await run.retry()
    expect(await outcomes(runs)).toEqual(['done', 'done'])
  })

  it('of a cleanup with the run that supersedes it end', async () => {
    const name = uniqueName('talk')
    let seen = ''
    const talk = async (run: RunContext, isChild: boolean) => {
      if (isChild) return
      await run
        .waitFor('never')
        .finally(() =>
          run
            .shield((own) => own.child('again', name, true, { id: 'newer' }))
            .catch((error) => (seen = error.message)),
        )
    }
    await define(talk, {}, name)
    const run = await sender.workflows.start(name, false, { replaceKey: 'chat' })
    while (!(await sender.jobs.details(run.queue, run.id))?.steps.length) await suspended(run)
    await sender.workflows.start(name, true, { id: 'newer', replaceKey: 'chat' })
    await expect(run.result()).rejects.toThrow('cancelled')
    expect(seen).toContain('deadlock')
  })
}
