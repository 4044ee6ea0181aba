import type { Stage } from './stage.ts'

export async function showLedger(stage: Stage): Promise<void> {
  const { ledger } = await stage.node({ enableLedger: true })
  const block = await ledger?.record({ order: 17, paid: true })
  stage.shows('record({ order: 17 }), then its height', block?.height, 1)
  stage.shows('its signatures', block?.transactions.length, 1)
  const votes = ledger?.govern({
    id: 'crew',
    name: 'Crew',
    description: 'Decides',
    config: { proposal_deposit: 0 },
  })
  await votes?.addMember({ member_id: 'ada', voting_power: 1 })
  const proposal = await votes?.propose('ada', { title: 'Paint the boat', description: 'Blue' })
  await votes?.vote('ada', proposal?.proposal_id ?? '', 'for')
  stage.shows('votes for a proposal', votes?.dao.result(proposal?.proposal_id ?? '').votes_for, 1)
  stage.shows('blocks on record', ledger?.chain.height, 4)
}
