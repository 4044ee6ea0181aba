/**
 * `mpreg demo` starts small fabrics on this machine, demonstrates a system, checks the results, and
 * stops the fabrics. `tier1` shows a single system, `tier2` shows two nodes that share their
 * systems, and `tier3` shows three clusters and the loss of the one that connects the other two.
 */
import type { Command } from 'commander'
import { anyCase } from '../options/option-values.ts'
import { printResult } from '../output/remark.ts'
import { type Stage, withStage } from './stage.ts'
import { showLostCluster, showSharedSystems } from './together.ts'

/** The loader of each system's demo, by system name. */
export type SystemDemos = Readonly<Record<string, () => Promise<(stage: Stage) => Promise<void>>>>

export function declareDemoCommands(demo: Command, systems: SystemDemos): void {
  const names = Object.keys(systems)
  async function showSystem(name: string): Promise<void> {
    const show = await systems[name]?.()
    if (show !== undefined) await withStage(name, show)
  }
  demo
    .command('tier1')
    .description('Show one system alone, or each of them.')
    .argument('[system]', `one of ${names.join(', ')}; default: each of them`, anyCase(names))
    .action(async (system: string | undefined) => {
      for (const name of system === undefined ? names : [system]) await showSystem(name)
    })
  demo
    .command('tier2')
    .description('Show two nodes that share functions, topics and queues.')
    .action(showTier2)
  demo
    .command('tier3')
    .description('Show three clusters, and what happens when the middle one is lost.')
    .action(showTier3)
  demo
    .command('all')
    .description('Show everything above, one after the other.')
    .action(async () => {
      for (const name of names) await showSystem(name)
      await showTier2()
      await showTier3()
      printResult('✅', 'All demonstrations passed')
    })
}

const showTier2 = () => withStage('two nodes', showSharedSystems)
const showTier3 = () => withStage('three clusters', showLostCluster)
