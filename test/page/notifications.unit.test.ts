import { expect, test } from 'vitest';
import { createNotificationGroups } from '../../plugins/orders/pages/browser/live/notifications.js';

const message = (id: string) => ({ message_id: id, title: `Title ${id}` });
const seen = (groups: ReturnType<typeof createNotificationGroups>, now: number) =>
  groups.at(now).map(({ count, message }) => [count, message?.message_id]);

test('infrequent messages are shown individually and expire', () => {
  const groups = createNotificationGroups();
  groups.add([message('a')], 1, 0);
  groups.add([message('c'), message('b')], 2, 1_000);
  expect(seen(groups, 1_000)).toEqual([
    [1, 'a'],
    [1, 'b'],
    [1, 'c'],
  ]);
  expect(seen(groups, 5_500)).toEqual([
    [1, 'b'],
    [1, 'c'],
  ]);
  expect(seen(groups, 7_000)).toEqual([]);
});

test('the fourth message merges all notifications into one with a count', () => {
  const groups = createNotificationGroups();
  for (const id of ['a', 'b', 'c', 'd']) groups.add([message(id)], 1, 0);
  expect(seen(groups, 0)).toEqual([[4, 'd']]);
  const [{ id } = { id: 0 }] = groups.at(0);
  groups.add([message('e')], 1_000, 100);
  expect(seen(groups, 100)).toEqual([[1_004, 'e']]);
  expect(groups.at(100).map((group) => group.id)).toEqual([id]);
});

test('many messages at once are one notification, even without details', () => {
  const groups = createNotificationGroups();
  groups.add([], 900, 0);
  expect(seen(groups, 0)).toEqual([[900, undefined]]);
});

test('no new messages, no notification', () => {
  const groups = createNotificationGroups();
  groups.add([message('a')], 0, 0);
  expect(seen(groups, 0)).toEqual([]);
});
