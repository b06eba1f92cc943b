-- The session store counts attempts.
DROP TABLE attempts;
