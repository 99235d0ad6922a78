import { expect, test } from 'vitest';
import { maskOf } from './hide.ts';

const mask = maskOf(['email', 'card.number', 'name'], { data: {} });

test.each([
  ['HTTP 422 {"email":"ann@example.com","plan":"pro"}', 'HTTP 422 {"email":"[hidden]","plan":"pro"}'],
  [String.raw`got "{\"Email\": \"ann\", \"n\": 1}"`, String.raw`got "{\"Email\": \"[hidden]\", \"n\": 1}"`],
  [String.raw`{"name":"A \"B\" C"} failed`, '{"name":"[hidden]"} failed'],
  ["{'email': 'ann', 'n': 1}", "{'email': '[hidden]', 'n': 1}"],
  ['{:email=>"ann"}', '{:email=>"[hidden]"}'],
  ['GET /users?email=ann%40example.com&page=2', 'GET /users?email=[hidden]&page=2'],
  ['next=%2Fusers%3Femail%3Dann%26page', 'next=%2Fusers%3Femail%3D[hidden]%26page'],
  ['User(name=Ann Lee, age=3)', 'User(name=[hidden], age=3)'],
  ['user.name=Ann Lee status=failed', 'user.name=[hidden] status=failed'],
  ['invalid email: ann\n    at send', 'invalid email: [hidden]\n    at send'],
  ["unknown name 'O''Hara' here", "unknown name '[hidden]' here"],
  ['<a:Email type="work">ann</a:Email>', '<a:Email type="work">[hidden]</a:Email>'],
  ['Key (email)=(ann) exists', 'Key (email)=([hidden]) exists'],
  ['{"name":{"first":"A}","last":["Lee"]},"n":1}', '{"name":{[hidden]},"n":1}'],
  ['{"card":{"number":4111,"brand":"visa"}}', '{"card":{"number":[hidden],"brand":"visa"}}'],
  ['Annie has failed: name="Annie"', '[hidden] has failed: name="[hidden]"'],
  ['{"email":"ann@exam', '{"email":"[hidden]'],
])('an error that names a hidden field loses its value: %s', (error, masked) => {
  expect(mask(error)).toBe(masked);
  expect(mask(masked)).toBe(masked);
});

test.each([
  'email is required',
  'hostname=db filename: a.txt',
  'order number: 7',
  '{"email":null}',
  'at send (/app/email:12:3)',
  'App::Email::Error',
])('%s stays as it is', (error) => expect(mask(error)).toBe(error));

test('a placeholder survives a value that is a part of it', () => {
  expect(maskOf(['state'], { data: { state: 'hidden' } })('[hidden] is hidden')).toBe('[hidden] is [hidden]');
});
