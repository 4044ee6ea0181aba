/** Reduces V8's profiles to a small call tree, and to the application's most costly functions. */
import type { HeapProfiler, Profiler, Runtime } from 'node:inspector'
import type { Profile, ProfiledCode, ProfileFrame } from '../../../core/wire/index.ts'
import { ANONYMOUS } from './enclosing-name.ts'
import { SourcePlaces } from './source-places.ts'

interface Branch {
  readonly frame: Runtime.CallFrame
  readonly own: number
  readonly total: number
  /** The own value of each line, counted from 0. V8 has it only for processor time. */
  readonly lines: readonly (readonly [line: number, value: number])[]
  /** The largest first. */
  readonly children: readonly Branch[]
}

/** V8 counts much of the wait for events as `(program)`. */
const IDLE: ReadonlySet<string> = new Set(['(idle)', '(program)'])
const FRAMES_MAX = 1_000
const PASSED_ON_SHARE = 0.9
const HOTSPOTS_MAX = 10

export async function summarize(
  raw: Profiler.Profile | HeapProfiler.SamplingHeapProfile,
): Promise<Pick<Profile, 'frames' | 'hotspots' | 'total'>> {
  const root = 'head' in raw ? heapTree(raw.head) : cpuTree(raw)
  const places = new SourcePlaces()
  for (const url of new Set(scriptsOf(root))) await places.load(url)
  const all = flattened(root, places)
  const bySize = all.map(({ branch }) => branch).sort((a, b) => b.total - a.total)
  // The sort is stable, so a frame is kept only if its caller is.
  const kept = new Set(bySize.slice(0, FRAMES_MAX))
  const frames = all
    .filter(({ branch }) => kept.has(branch))
    .map(({ branch, depth }): ProfileFrame => {
      const { isApplication, ...code } = places.of(branch.frame)
      return { ...code, value: branch.total, depth, is_application: isApplication }
    })
  return { total: root.total, hotspots: hotspotsOf(root, places), frames }
}

/** Charges each value to the innermost function of the application on its stack. */
function hotspotsOf(root: Branch, places: SourcePlaces): ProfiledCode[] {
  const charges: { readonly owner: Branch; readonly branch: Branch }[] = []
  function visit(branch: Branch, caller: Branch | undefined, isInBuiltIn: boolean): void {
    const { functionName, url } = branch.frame
    const { isApplication, name } = places.of(branch.frame)
    // An anonymous callback, such as that of `map`, counts as part of the function that contains
    // it.
    const isCallback =
      isInBuiltIn &&
      functionName === '' &&
      url === caller?.frame.url &&
      (name === ANONYMOUS || name === places.of(caller.frame).name)
    const owner = isApplication && !isCallback ? branch : caller
    if (owner !== undefined && branch.own > 0) charges.push({ owner, branch })
    for (const child of branch.children) visit(child, owner, url === '')
  }
  visit(root, undefined, false)
  const byFunction = Map.groupBy(
    charges,
    ({ owner: { frame } }) => `${frame.url} ${frame.lineNumber} ${frame.columnNumber}`,
  )
  return [...byFunction.values()]
    .map((group) => {
      const { frame } = (group[0] as (typeof charges)[number]).owner
      const value = sum(group.map(({ branch }) => branch.own))
      const lines = group.flatMap(({ branch, owner }) => (branch === owner ? branch.lines : []))
      // If no line dominates, the place is the start of the function.
      const [line] =
        [...Map.groupBy(lines, ([line]) => line)].find(
          ([, parts]) => sum(parts.map(([, part]) => part)) > value / 2,
        ) ?? []
      const { name, place } = places.of(frame, line)
      return { name, place, value }
    })
    .sort((a, b) => b.value - a.value)
    .slice(0, HOTSPOTS_MAX)
}

function cpuTree({ endTime, nodes, startTime }: Profiler.Profile): Branch {
  const byId = new Map(nodes.map((node) => [node.id, node]))
  const hits = sum(nodes.map(({ hitCount = 0 }) => hitCount))
  const msPerHit = (endTime - startTime) / 1000 / Math.max(1, hits)
  const tree = ({
    callFrame,
    children = [],
    hitCount = 0,
    positionTicks = [],
  }: Profiler.ProfileNode): Branch =>
    branchOf(
      callFrame,
      IDLE.has(callFrame.functionName) ? 0 : Math.round(hitCount * msPerHit),
      children.flatMap((id) => byId.get(id) ?? []).map(tree),
      positionTicks.map(({ line, ticks }) => [line - 1, ticks * msPerHit]),
    )
  return tree(nodes[0] as Profiler.ProfileNode)
}

function heapTree({ callFrame, children, selfSize }: HeapProfiler.SamplingHeapProfileNode): Branch {
  return branchOf(callFrame, selfSize, children.map(heapTree), [])
}

function branchOf(
  frame: Runtime.CallFrame,
  own: number,
  all: readonly Branch[],
  lines: Branch['lines'],
): Branch {
  const children = all.filter(({ total }) => total > 0).sort((a, b) => b.total - a.total)
  return { frame, own, total: own + sum(children.map(({ total }) => total)), lines, children }
}

function scriptsOf({ children, frame }: Branch): string[] {
  return [frame.url, ...children.flatMap(scriptsOf)]
}

/**
 * Lists the branches in depth-first order. A call passes through dozens of frames of libraries, so
 * only the first one of such a chain is listed.
 */
function flattened(root: Branch, places: SourcePlaces) {
  const all: { branch: Branch; depth: number }[] = []
  function visit(branch: Branch, depth: number, isInLibrary: boolean): void {
    const isLibrary = !places.of(branch.frame).isApplication
    const passesOn = (branch.children[0]?.total ?? 0) >= PASSED_ON_SHARE * branch.total
    const isListed = !(isInLibrary && isLibrary && passesOn)
    if (isListed) all.push({ branch, depth })
    for (const child of branch.children) visit(child, depth + Number(isListed), isLibrary)
  }
  for (const child of root.children) visit(child, 0, false)
  return all
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
