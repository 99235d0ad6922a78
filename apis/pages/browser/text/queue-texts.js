/** UI strings for the queues of other programs. @satisfies {import('./texts.js').Texts} */
export const queueTexts = {
  'queues.title': ['Queues', 'Filas'],
  'queues.description': [
    'See in which queues messages die, why, and how their retries end.',
    'Veja em quais filas as mensagens morrem, por quê, e como terminam as novas tentativas.',
  ],
  'queues.count': ['{n} {queue|queues}', '{n} {fila|filas}'],
  'queues.attention': ['{n} {queue needs|queues need} attention', '{n} {fila precisa|filas precisam} de atenção'],
  'queues.totals': ['Dead: {dead}. Retrying: {retrying}.', 'Mortas: {dead}. A repetir: {retrying}.'],
  'queues.filter': ['Filter by queue', 'Filtrar por fila'],
  'queues.none': [
    'No queues yet. They appear once we read a dead-letter queue that they feed.',
    'Nenhuma fila ainda. Elas aparecem quando lemos uma fila de mensagens mortas que elas alimentam.',
  ],
  'queues.none-fit': ['No queue has this name.', 'Nenhuma fila tem este nome.'],
  'queues.more': ['Show {n} more {queue|queues}', 'Mostrar mais {n} {fila|filas}'],
  'queues.dead': ['Dead', 'Mortas'],
  'queues.retrying': ['Retrying', 'A repetir'],
  'queues.success': ['Retried, not seen again', 'Repetidas, não vistas de novo'],
  'queues.success.note': [
    '{succeeded} of {n} {message|messages} in 24 hours',
    '{succeeded} de {n} {mensagem|mensagens} em 24 horas',
  ],
  'queues.unknown-fates': [
    'The fate of {n} {letter|letters} is unknown. Check at the service, then redrive or discard.',
    'O desfecho de {n} {mensagem|mensagens} é desconhecido. Confira no serviço, e então reenvie ou descarte.',
  ],
  'queues.consumers': ['Consumers', 'Consumidores'],
  'queues.backlog': ['{n} ready', '{n} {pronta|prontas}'],
  'queues.times': ['first {first}, last {last}', 'primeira {first}, última {last}'],
  'queues.feeds': ['Dead-letters to {queues}', 'Envia as mortas para {queues}'],
  'queues.unknown': [
    'We have no letters of this queue, and read no dead-letter queue that it feeds.',
    'Não temos mensagens desta fila, nem lemos uma fila de mensagens mortas que ela alimente.',
  ],
  'queues.deaths': ['died {n} {time|times}', 'morreu {n} {vez|vezes}'],
  'queues.due': ['retry {when}', 'nova tentativa {when}'],
  'queues.overdue': ['retry is due', 'nova tentativa pendente'],
  'queues.watched': ['sent back, watching', 'reenviada, em observação'],
  'queues.next': ['the next {shown} of {n}', 'as próximas {shown} de {n}'],
};
