/** Changes to a generated program, as a deploy would bring them. */
import type { Random } from '../../../src/core/base/index.ts'
import type { RunContext } from '../../../src/index.ts'
import { type Part, pick } from '../workflows/generated/programs.ts'

/** These can never harm an open run. The others can, if a run is at the wrong place. */
export const SAFE_EDITS = [
  'nothing',
  'edit the work',
  'insert behind patched',
  'rename behind patched',
  'read both shapes',
] as const
const RISKY_EDITS = [
  'rename',
  'rename and edit',
  'read a new field',
  'read a new field later',
  'refuse the old shape',
  'use a name twice',
  'change the kind',
  'insert',
  'remove',
] as const

export interface Edit {
  readonly kind: (typeof SAFE_EDITS)[number] | (typeof RISKY_EDITS)[number]
  /** The step that is changed, and another part of the program. */
  readonly step: string
  readonly other: string
}

/** Returns the function of a step. Its source differs for each `text`. */
export type WorkFor = (name: string, text: string, given: unknown) => () => unknown

export const REFUSED = 'the result lacks its total'

/** Returns undefined if the program has no step. */
export function generateEdit(random: Random, program: Part): Edit | undefined {
  const parts = partsIn(program)
  const steps = parts.filter(({ kind }) => kind === 'step')
  if (steps.length === 0) return undefined
  const step = pick(random, steps)
  const later = parts
    .slice(parts.indexOf(step) + 1)
    .filter(({ kind }) => ['step', 'sleep', 'wait'].includes(kind))
  const kind = pick(random, random.next() < 0.35 ? SAFE_EDITS : RISKY_EDITS)
  return { kind, step: step.name, other: (random.pick(later) ?? step).name }
}

function partsIn(part: Part): Part[] {
  return [part, ...('parts' in part ? part.parts.flatMap(partsIn) : [])]
}

/** The name of a step in a loop ends with the counters of its loops. */
const baseOf = (name: string) => name.replace(/(-\d+)+$/, '')

/** Returns a run whose steps are those of the edited code. Without an edit, it is the old code. */
export function edited(
  run: RunContext,
  edit: Edit | undefined,
  workFor: WorkFor,
  results: { total?: number }[] = [],
): unknown {
  const within = (define: (run: unknown) => unknown) => (branch: RunContext) =>
    define(edited(branch, edit, workFor, results))
  const readsLater = (name: string, promise: Promise<unknown>) =>
    edit?.kind === 'read a new field later' && baseOf(name) === edit.other
      ? promise.then((value) => {
          for (const { total } of results) (total as number).toFixed(0)
          return value
        })
      : promise

  function step(name: string, given: unknown, options: object): Promise<unknown> {
    const begin = (as: string, text = name) => run.step(as, workFor(name, text, given), options)
    const insert = () => run.step(`new ${name}`, workFor(`new ${name}`, 'new', undefined))
    const read = (use: (result: { total: number }) => unknown) =>
      begin(name).then((result) => {
        use(result as { total: number })
        return result
      })
    if (edit === undefined || baseOf(name) !== edit.step) return begin(name)
    switch (edit.kind) {
      case 'nothing':
        return begin(name)
      case 'edit the work':
        return begin(name, `edited ${name}`)
      case 'insert behind patched':
        return run.patched(name) ? insert().then(() => begin(name)) : begin(name)
      case 'rename behind patched':
        return begin(run.patched(name) ? `renamed ${name}` : name)
      case 'read both shapes':
        return read(({ total }) => total?.toFixed(0))
      case 'rename':
        return begin(`renamed ${name}`)
      case 'rename and edit':
        return begin(`renamed ${name}`, `edited ${name}`)
      case 'read a new field':
        return read(({ total }) => total.toFixed(0))
      case 'read a new field later':
        return read((result) => results.push(result))
      case 'refuse the old shape':
        return read(({ total }) => {
          if (total === undefined) throw new Error(REFUSED)
        })
      case 'use a name twice':
        return begin(name).then(() => begin(name))
      case 'change the kind':
        return run.sleep(name, 5)
      case 'insert':
        return insert().then(() => begin(name))
      case 'remove':
        return Promise.resolve()
    }
  }

  return {
    ...run,
    step: (name: string, given: unknown, options: object) =>
      readsLater(name, step(name, given, options)),
    sleep: (name: string, ms: number) => readsLater(name, run.sleep(name, ms)),
    waitFor: (signal: string, options: { step: string }) =>
      readsLater(options.step, run.waitFor(signal, options)),
    race: (defines: Record<string, (run: unknown) => unknown>) =>
      run.race(
        Object.fromEntries(Object.entries(defines).map(([name, one]) => [name, within(one)])),
      ),
    shield: (define: (run: unknown) => unknown) => run.shield(within(define)),
  }
}
