import type { Stage } from './stage.ts'

export async function showProposals(stage: Stage): Promise<void> {
  const { proposals } = await stage.node({ enableProposals: true })
  proposals?.judge('quota', ({ value }) => Number(value) <= 100)
  const outcome = async (quota: number) => (await proposals?.propose('quota', quota).ended)?.status
  stage.shows('propose("quota", 90), judged by quota <= 100', await outcome(90), 'committed')
  stage.shows('propose("quota", 900)', await outcome(900), 'rejected')
  stage.shows('agreed("quota")', proposals?.agreed('quota'), 90)
}
