export const DESK_USER_USAGE = `order-ingestion desk-user COMMAND
  list                       list the users
  add NAME --role ROLE       add a user; ROLE is viewer or operator
  password NAME              change the password of NAME, and end the sessions
  role NAME --role ROLE      change the role of NAME
  disable NAME               keep NAME from logging in, and end the sessions
  enable NAME                let NAME log in again
With --team TEAM, which can be repeated, add and role limit the role to the queues of these teams. With --global, role lifts that limit.
With --password-stdin, add and password read the password from standard input. Otherwise they generate and print one.
`;
