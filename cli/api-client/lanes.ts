// Commands that list and pause lanes, and list blocked or held groups.
import type { Static } from 'typebox';
import { EXIT } from './client.ts';
import type * as schemas from '../../apis/web/lanes/lanes.ts';
import type { BlockedGroupPage, BlockedMessagePage, HeldGroupPage } from '../../apis/web/scheduler/groups.ts';
import type { ListOptions } from '../web-command.ts';
import { list, readId } from './lists.ts';
import type { Terminal } from './terminal.ts';
import { ago, type Column, moment, table, wrap } from './text.ts';

export type Lane = Static<typeof schemas.Lane>;
export type BlockedGroup = Static<typeof BlockedGroupPage>['groups'][number];

function stateOf(lane: Lane): string {
  const states = [
    ...(lane.paused_at === null ? [] : [`paused by ${lane.paused_by ?? ''} ${ago(lane.paused_at)}`]),
    ...(lane.waits_for === null
      ? []
      : [`waits for ${lane.waits_for}${lane.waits_since ? ` since ${ago(lane.waits_since)}` : ''}`]),
  ];
  return states.join(', ') || 'open';
}

const hasQueue = ({ broker }: Lane) => broker !== false;

export const LANE_COLUMNS: Column<Lane>[] = [
  { title: 'lane', of: ({ name }) => name },
  { title: 'queued', of: ({ ready }) => ready, isRight: true, appliesTo: hasQueue },
  { title: 'unacked', of: ({ unacknowledged }) => unacknowledged, isRight: true, appliesTo: hasQueue },
  { title: 'leased', of: ({ line }) => line?.running, isOptional: true },
  { title: 'in scheduler', of: ({ line }) => line?.backlog, isOptional: true },
  { title: 'blocked', of: ({ line }) => line?.blocked, isOptional: true },
  { title: 'state', of: stateOf, isText: true },
];

export async function listLanes({ web, print, width }: Terminal): Promise<number> {
  const answer = await web.get<{ lanes: Lane[] }>('/v0/lanes');
  const describe = (lane: Lane) => `${stateOf(lane)} (${lane.kinds.join(', ') || 'no kinds'})`;
  const columns = LANE_COLUMNS.with(-1, { title: 'state (kinds)', of: describe, isText: true });
  print(answer, () =>
    answer.lanes.length > 0
      ? table(columns, answer.lanes, width)
      : ['There are no lanes until a consumer has started.'],
  );
  return EXIT.ok;
}

export async function changeLane({ web, print, width }: Terminal, change: string, name: string): Promise<number> {
  const lane = await web.post<Lane>(`/v0/lanes/${encodeURIComponent(name)}/${change}`);
  const effect = lane.paused_at === null ? '' : ' Consumers finish the attempts that are running, and start no others.';
  const shared = lane.kinds.length > 1 ? ` This applies to all its kinds: ${lane.kinds.join(', ')}.` : '';
  print(lane, () => wrap(`Lane ${lane.name}: ${stateOf(lane)}.${effect}${shared}`, width));
  return EXIT.ok;
}

const keyOf = ({ group }: { group: string | null }): string => group ?? '(needs a login)';

export const BLOCKED_COLUMNS: Column<BlockedGroup>[] = [
  { title: 'dead letter', of: ({ dead_letter: letter }) => letter.message_id },
  { title: 'died', of: ({ since }) => ago(since), isRight: true },
  { title: 'lane', of: ({ lane }) => lane },
  { title: 'waiting', of: ({ waiting }) => waiting },
  { title: 'group: error', of: (one) => `${keyOf(one)}: ${one.dead_letter.error_message}`, isText: true },
];

/** Lists the blocked groups or, given a dead letter's ID, the messages blocked by that dead letter. */
export const listBlocked = (terminal: Terminal, id: string | undefined, { limit }: ListOptions): Promise<number> =>
  id === undefined
    ? list(terminal, {
        ...{ path: '/v0/blocked-groups', field: 'groups', limit },
        ...{ columns: BLOCKED_COLUMNS, none: 'No group is blocked.' },
      })
    : list<Static<typeof BlockedMessagePage>['messages'][number]>(terminal, {
        ...{ path: `/v0/blocked-groups/${readId(id)}/messages`, field: 'messages', limit },
        none: 'No message waits behind this one.',
        columns: [
          { title: 'ID', of: (message) => message.message_id },
          { title: 'accepted', of: ({ accepted_at: at }) => ago(at), isRight: true },
          { title: 'kind', of: ({ kind }) => kind },
          { title: 'title', of: ({ title }) => title, isText: true, isOptional: true },
        ],
      });

export const listHeld = (terminal: Terminal, { limit }: ListOptions): Promise<number> =>
  list<Static<typeof HeldGroupPage>['groups'][number]>(terminal, {
    ...{ path: '/v0/held-groups', field: 'groups', limit, none: 'No group is held.' },
    columns: [
      { title: 'message', of: (one) => one.message_id },
      { title: 'lane', of: ({ lane }) => lane },
      { title: 'held', of: ({ since }) => ago(since), isRight: true },
      { title: 'until', of: ({ until }) => moment(until) },
      { title: 'waiting', of: ({ waiting }) => waiting },
      { title: 'service', of: ({ service }) => service, isOptional: true },
      { title: 'group', of: keyOf, isText: true },
    ],
  });

export async function releaseGroup({ web, print }: Terminal, id: string): Promise<number> {
  print(await web.post<object>(`/v0/held-groups/${readId(id)}/release`), () => ['The group was released.']);
  return EXIT.ok;
}
