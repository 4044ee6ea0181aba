/**
 * The functions of a coordination group, and where commands for each are run. Every node knows this
 * list, even if it has no member.
 */
import type { Whereabouts } from '../../../core/rpc/index.ts'

export const COORDINATION_FUNCTIONS = {
  kv_delete: 'anywhere',
  kv_get: 'anywhere',
  kv_list: 'anywhere',
  kv_set: 'anywhere',
  kv_watch: 'anywhere',
  kv_write: 'anywhere',
  lock_acquire: 'anywhere',
  lock_info: 'anywhere',
  lock_release: 'anywhere',
  lock_renew: 'anywhere',
  raft_at_leader: 'where_it_arrives',
  raft_backup: 'anywhere',
  raft_hand_over: 'anywhere',
  raft_member: 'where_it_arrives',
  raft_recover: 'where_it_arrives',
  raft_replace: 'anywhere',
  raft_restore: 'anywhere',
  raft_status: 'anywhere',
} as const satisfies Readonly<Record<string, Whereabouts>>
